package yaml

import (
	"regexp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/secret"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// This file keeps secrets out of problems. It works on lines, because the file may not be valid YAML.

var (
	// settingKey finds a key and what separates it from its value. Its first group is the key.
	settingKey = regexp.MustCompile(`([A-Za-z][\w-]*)["']?[\s\p{Zs}]*:[\s\p{Zs}]*`)
	// firstWord finds a word that may be a key with a missing colon. Its first group is the word.
	firstWord = regexp.MustCompile(`(?:^[\s-]*|[{\[,]\s*)["']?([A-Za-z][\w.-]*)["']?(?:[\s\p{Zs}]+|=)`)
	// headerName is the start of a line under headers, up to the value.
	headerName = regexp.MustCompile(`^[\s-]*(?:["']?[\w-]+["']?(?:\s*:\s*|\s+))?`)
	// flowValueEnd is the end of a value inside braces. A comma alone is not, because a password may contain one.
	flowValueEnd  = regexp.MustCompile(`[\s}\]]*,\s*["']?[\w-]+["']?:\s|[\s}\]]*$`)
	quotedValue   = regexp.MustCompile(`^(?:"(?:[^"\\]|\\.)*"|'(?:[^']|'')*')(?:\s*(?:[,}#]|$))`)
	kafkaHeaders  = regexp.MustCompile(`\bkafka:.*\bheaders\b`)
	braceOrQuoted = regexp.MustCompile(`[{}]|"(?:[^"\\]|\\.)*"|'[^']*'`)
)

// redact implements diag.Dialect.Redact.
func redact(r *diag.Reporter, n int) (line string, secrets []string) {
	line = r.Line(n)
	keys := enclosingKeys(r, n)
	var section, parent string
	if len(keys) > 0 {
		parent, section = keys[0], keys[len(keys)-1]
	}
	if section == "streams" || section == "queries" { // the keys there name fields
		return secret.MaskPasswords(line), nil
	}
	var b strings.Builder
	done := 0
	hide := func(at int, value string) {
		secrets = append(secrets, diag.SecretParts(value)...)
		b.WriteString(line[done:at] + secret.Mask(value))
		done = at + len(value)
	}
	// Any HTTP header can be a secret. The headers of a Kafka sink are expressions.
	httpHeaders := !slices.Contains(keys, "kafka") && !kafkaHeaders.MatchString(line) ||
		section == "connections" || slices.Contains(keys, "http")
	switch text := strings.TrimLeft(line, " \t"); {
	case parent == "headers" && httpHeaders:
		at := len(headerName.FindString(line))
		hide(at, line[at:])
	case slices.Contains(keys, "headers") && httpHeaders, diag.IsSecretKey(parent) && !strings.Contains(text+" ", ": "):
		hide(len(line)-len(text), text)
	default:
		hideSettings(line, httpHeaders, hide)
	}
	// The names of variables are not secret, and messages need them.
	secrets = slices.DeleteFunc(secrets, func(s string) bool { return strings.Contains(b.String(), "${"+s) })
	return secret.MaskAddresses(b.String() + line[done:]), secrets
}

// hideSettings calls hide for each secret value of a line, from left to right.
func hideSettings(line string, httpHeaders bool, hide func(at int, value string)) {
	matches := append(settingKey.FindAllStringSubmatchIndex(line, -1), firstWord.FindAllStringSubmatchIndex(line, -1)...)
	sorting.Stable(matches, func(a, b []int) int { return a[2] - b[2] })
	done := 0
	for _, m := range matches {
		before := line[:m[2]]
		key := line[m[2]:m[3]]
		rest := line[m[1]:]
		inURL := strings.HasSuffix(before, "/") || strings.HasSuffix(before, "${")
		headers := key == "headers" && httpHeaders
		if m[2] < done || inURL || !headers && !diag.IsSecretKey(key) {
			continue
		}
		value := leadingValue(rest, strings.Contains(before, "{"))
		switch {
		case headers && strings.HasPrefix(rest, "{"):
			value = leadingMapping(rest)
			for at := 1; at < len(value); {
				at += len(headerName.FindString(value[at:]))
				header := leadingValue(value[at:], true)
				hide(m[1]+at, header)
				at = len(value) - len(strings.TrimLeft(value[at+len(header):], " \t]},"))
			}
		case slices.Contains(types.ScalarNames(), value), strings.HasPrefix(value, "{") && strings.Contains(value, ": "):
			continue // the type of a field, or the settings of a source or sink, with such a name
		default:
			hide(m[1], value)
		}
		done = m[1] + len(value)
	}
}

// leadingMapping returns s, which begins with a brace, up to the brace that closes it; all of s if there is none.
func leadingMapping(s string) string {
	depth := 0
	for _, m := range braceOrQuoted.FindAllStringIndex(s, -1) {
		switch s[m[0]] {
		case '{':
			depth++
		case '}':
			depth--
			if depth == 0 {
				return s[:m[1]]
			}
		}
	}
	return s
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

// enclosingKeys returns the keys under which line n is indented, from the innermost to the top-level one.
func enclosingKeys(r *diag.Reporter, n int) (keys []string) {
	indentOf := func(line string) int { // an item of a list may be level with its key
		text := strings.TrimLeft(line, " \t")
		if strings.HasPrefix(text, "- ") {
			return len(line) - len(text) + 1
		}
		return len(line) - len(text)
	}
	indent := indentOf(r.Line(n))
	for n--; n > 0 && indent > 0; n-- {
		line := r.Line(n)
		text := strings.TrimSpace(line)
		if text == "" || text[0] == '#' || indentOf(line) >= indent {
			continue
		}
		indent = indentOf(line)
		key, _, _ := strings.Cut(text, ":")
		keys = append(keys, key)
	}
	return keys
}
