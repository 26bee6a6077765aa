package kafka

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/jcmturner/gokrb5/v8/config"
)

// The Kerberos library's parser ignores includes, keeps only the last [realms] section, and refuses valid values of
// settings that it never uses. This file therefore reads krb5.conf by MIT's rules, and passes the library one flat text
// with the settings that a client needs.

// maxIncludeDepth ends a cycle of includes.
const maxIncludeDepth = 10

var (
	// usedDefaults lists the settings of [libdefaults] that affect the library's client.
	usedDefaults = []string{
		"canonicalize", "clockskew", "default_realm", "dns_lookup_kdc", "extra_addresses", "forwardable",
		"kdc_default_options", "noaddresses", "preferred_preauth_types", "proxiable", "renew_lifetime",
		"ticket_lifetime", "udp_preference_limit",
	}
	booleanDefaults = []string{"canonicalize", "dns_lookup_kdc", "forwardable", "noaddresses", "proxiable"}
	// booleanWords has the words that MIT's library accepts, in the spelling of ours.
	booleanWords = map[string]string{
		"y": "true", "yes": "true", "true": "true", "t": "true", "1": "true", "on": "true",
		"n": "false", "no": "false", "false": "false", "nil": "false", "0": "false", "off": "false",
	}
	includeDirective = regexp.MustCompile(`^(include|includedir)\s+([^=\s].*?)\s*$`)
	// includedName matches the files that includedir reads. It leaves out the backups of editors and package managers.
	includedName = regexp.MustCompile(`^([\w-]+|[^.].*\.conf)$`)
)

// krb5Setting is a line NAME = VALUE of krb5.conf.
type krb5Setting struct {
	path  []string // the section, the enclosing groups such as a realm, and the name
	value string
}

// loadKRB5Conf reads a Kerberos configuration with the files that it includes.
func loadKRB5Conf(path string) (*config.Config, error) {
	const remedy = "write it in the form of krb5.conf"
	text, err := readSecret("sasl.krb5_conf", path)
	if err != nil {
		return nil, err
	}
	settings, err := parseKRB5Conf(path, text, 0)
	if err != nil {
		return nil, configError("sasl.krb5_conf", remedy+", and include only readable files", "%w", err)
	}
	// A realm without a kdc is looked up in DNS by default. The first value of a setting wins, so this one comes last.
	lookup := cmp.Or(libDefault(settings, "dns_fallback"), "true")
	settings = append(settings, krb5Setting{[]string{"libdefaults", "dns_lookup_kdc"}, lookup})
	conf, err := config.NewFromString(flattenKRB5Conf(settings))
	if err != nil {
		return nil, configError("sasl.krb5_conf", remedy, "%s or a file that it includes: %w", path, err)
	}
	if conf.LibDefaults.DefaultTktEnctypeIDs, err = enctypesOf(settings, "default_tkt_enctypes"); err != nil {
		return nil, err
	}
	if conf.LibDefaults.DefaultTGSEnctypeIDs, err = enctypesOf(settings, "default_tgs_enctypes"); err != nil {
		return nil, err
	}
	return conf, nil
}

// libDefault returns the value of a setting in [libdefaults], or "".
func libDefault(settings []krb5Setting, name string) string {
	for _, s := range settings {
		if len(s.path) == 2 && s.path[0] == "libdefaults" && strings.EqualFold(s.path[1], name) {
			return s.value
		}
	}
	return ""
}

// unquoted removes the quotes around a value. Like MIT's library, it ignores what follows them.
func unquoted(value string) string {
	if rest, isQuoted := strings.CutPrefix(value, `"`); isQuoted {
		value, _, _ = strings.Cut(rest, `"`)
	}
	return value
}

// parseKRB5Conf returns a file's settings in order, with those of an included file in place of its directive.
func parseKRB5Conf(file, text string, depth int) (all []krb5Setting, _ error) {
	var path []string // the current section and groups
	for i, line := range strings.Split(text, "\n") {
		if directive := includeDirective.FindStringSubmatch(line); directive != nil {
			included, err := includeKRB5Conf(directive[2], directive[1] == "includedir", depth+1)
			if err != nil {
				return nil, fmt.Errorf("%s:%d: %w", file, i+1, err)
			}
			all = append(all, included...)
			continue
		}
		if comment := strings.IndexAny(line, "#;"); comment >= 0 {
			line = line[:comment]
		}
		line = strings.TrimSpace(line)
		name, value, isSetting := strings.Cut(line, "=")
		name = strings.TrimRight(name, "* \t")
		value = strings.TrimSpace(value)
		switch {
		case strings.HasPrefix(line, "["):
			section, _, _ := strings.Cut(line[1:], "]")
			path = []string{section}
		case path == nil, line == "":
		case line == "{" && len(all) > 0 && all[len(all)-1].value == "": // the group's name is on the line before
			path = all[len(all)-1].path
			all = all[:len(all)-1]
		case strings.HasPrefix(line, "}") && len(path) > 1:
			path = path[:len(path)-1]
		case isSetting && value == "{":
			path = slices.Concat(path, []string{name})
		case isSetting:
			all = append(all, krb5Setting{slices.Concat(path, []string{name}), unquoted(value)})
		case path[0] == "libdefaults", path[0] == "realms", path[0] == "domain_realm":
			return nil, fmt.Errorf("%s:%d: expected NAME = VALUE", file, i+1)
		}
	}
	return all, nil
}

// includeKRB5Conf returns the settings of a file, or of a directory's files in the order of their names. Unlike MIT's
// library, it skips what does not exist, because containers often get a host's krb5.conf without its directories.
func includeKRB5Conf(path string, isDir bool, depth int) ([]krb5Setting, error) {
	if depth > maxIncludeDepth {
		return nil, errors.New("the files include each other")
	}
	files := []string{path}
	if isDir {
		var err error
		if files, err = includedFiles(path); err != nil {
			return nil, err
		}
	}
	var all []krb5Setting
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		settings, err := parseKRB5Conf(file, string(text), depth)
		if err != nil {
			return nil, err
		}
		all = append(all, settings...)
	}
	return all, nil
}

func includedFiles(dir string) (files []string, _ error) {
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, e := range entries {
		if !e.IsDir() && includedName.MatchString(e.Name()) {
			files = append(files, filepath.Join(dir, e.Name()))
		}
	}
	return files, nil
}

// flattenKRB5Conf writes each section and realm once. The first value of a setting wins, but a realm has all its KDCs.
func flattenKRB5Conf(settings []krb5Setting) string {
	var defaults, domains, realms []string
	kdcs := map[string]string{} // the lines of each realm
	seen := map[string]bool{}
	for _, s := range settings {
		section := s.path[0]
		name := strings.ToLower(s.path[len(s.path)-1])
		if section == "libdefaults" && slices.Contains(booleanDefaults, name) {
			s.value = cmp.Or(booleanWords[strings.ToLower(s.value)], s.value)
		}
		line := name + " = " + s.value + "\n"
		isFirst := len(s.path) == 2 && !seen[section+" "+name]
		if isFirst {
			seen[section+" "+name] = true
		}
		switch {
		case section == "libdefaults" && isFirst && slices.Contains(usedDefaults, name):
			defaults = append(defaults, line)
		case section == "domain_realm" && isFirst:
			domains = append(domains, line)
		case section == "realms" && len(s.path) == 3 && name == "kdc" && s.value != "":
			realm := s.path[1]
			if kdcs[realm] == "" {
				realms = append(realms, realm)
			}
			kdcs[realm] += line
		}
	}

	// The library confuses an empty section with the next one, so each begins with an empty line.
	var text strings.Builder
	text.WriteString("[libdefaults]\n\n" + strings.Join(defaults, ""))
	text.WriteString("[domain_realm]\n\n" + strings.Join(domains, ""))
	text.WriteString("[realms]\n\n")
	for _, realm := range realms {
		text.WriteString(realm + " = {\n" + kdcs[realm] + "}\n")
	}
	return text.String()
}
