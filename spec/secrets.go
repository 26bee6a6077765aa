package spec

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/names"
	"github.com/tridentd/tridentd/internal/secret"
)

// This file keeps secrets out of problems. It works on lines, because the file may not be valid YAML.

var (
	// settingKey finds a key and what separates it from its value. Its first group is the key.
	settingKey = regexp.MustCompile(`([A-Za-z][\w-]*)["']?[\s\p{Zs}]*:[\s\p{Zs}]*`)
	secretKey  = regexp.MustCompile(`(?i)pass|pwd|secret|token|auth|credential|cookie|signature|(api|access|account|private|-)_?key`)
	// flowValueEnd is the end of a value inside braces. A comma alone is not, because a password may contain one.
	flowValueEnd = regexp.MustCompile(`[\s}\]]*,\s*["']?[\w-]+["']?:\s|[\s}\]]*$`)
	quotedValue  = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')(?:\s*(?:[,}#]|$))`)
	secretPart   = regexp.MustCompile(`[^\s,"'{}\[\]*&!]{3,}`)
)

// isSecretKey reports whether a setting holds a secret. It also recognizes a misspelled password.
func isSecretKey(key string) bool {
	if strings.HasSuffix(key, "_file") {
		return false
	}
	_, near := names.Nearest(key, []string{"password"})
	return near || secretKey.MatchString(key)
}

// redacted returns line n with its secrets masked, and the parts of those that a message could quote.
func (r *reporter) redacted(n int) (line string, secrets []string) {
	line = r.line(n)
	section, parent := r.enclosingKeys(n)
	if section == "streams" || section == "queries" { // the keys there name fields
		return secret.MaskPasswords(line), nil
	}
	var b strings.Builder
	hide := func(value string) {
		secrets = append(secrets, secretPart.FindAllString(value, -1)...)
		b.WriteString(secret.Mask(value))
	}
	if text := strings.TrimLeft(line, " \t"); isSecretKey(parent) && !strings.Contains(text+" ", ": ") {
		b.WriteString(line[:len(line)-len(text)])
		hide(text)
		return b.String(), secrets
	}
	done := 0
	for _, m := range settingKey.FindAllStringSubmatchIndex(line, -1) {
		inURL := strings.HasSuffix(line[:m[0]], "/") || strings.HasSuffix(line[:m[0]], "${")
		if m[0] < done || inURL || !isSecretKey(line[m[2]:m[3]]) {
			continue
		}
		value := leadingValue(line[m[1]:], strings.Contains(line[:m[0]], "{"))
		if slices.Contains(typeNames, value) || strings.HasPrefix(value, "{") && strings.Contains(value, ": ") {
			continue // the type of a field, or the settings of a source or sink, with such a name
		}
		b.WriteString(line[done:m[1]])
		hide(value)
		done = m[1] + len(value)
	}
	// The names of variables are not secret, and messages need them.
	secrets = slices.DeleteFunc(secrets, func(s string) bool { return strings.Contains(b.String(), "${"+s) })
	return secret.MaskAddresses(b.String() + line[done:]), secrets
}

// leadingValue returns the value with which s begins.
func leadingValue(s string, inBraces bool) string {
	if quoted := quotedValue.FindString(s); quoted != "" {
		return strings.TrimRight(quoted, " \t,}#")
	}
	if !inBraces {
		return s
	}
	return s[:flowValueEnd.FindStringIndex(s)[0]]
}

// enclosingKeys returns the top-level key under which line n is indented, and the key directly above it.
func (r *reporter) enclosingKeys(n int) (section, parent string) {
	indentOf := func(line string) int { return len(line) - len(strings.TrimLeft(line, " \t")) }
	indent := indentOf(r.line(n))
	for n--; n > 0 && indent > 0; n-- {
		line := r.line(n)
		text := strings.TrimSpace(line)
		if text == "" || text[0] == '#' || indentOf(line) >= indent {
			continue
		}
		indent = indentOf(line)
		if section, _, _ = strings.Cut(text, ":"); parent == "" {
			parent = section
		}
	}
	return section, parent
}
