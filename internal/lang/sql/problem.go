package sql

import (
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/internal/base/secret"
	"github.com/tridentd/tridentd/internal/lang/diag"
)

// This file adapts problems to a file in SQL. It works on the text, because that may not be valid SQL.

// sqlOption matches an option and captures its name and its value, even if the = or the closing quote is missing.
var sqlOption = regexp.MustCompile(`(?i)([\w.\-"]+)(?:\s*=\s*|\s+TO\s+|\s*)(E?'(?:[^'\n]|'')*'?|\$\w*\$.*)|([\w.\-"]+)\s*=\s*([^\s,;)]+)`)

// redact implements diag.Dialect.Redact.
func redact(r *diag.Reporter, n int) (line string, secrets []string) {
	before := r.Line(n-1) + " " // a value may be on the line after its name
	text := before + r.Line(n)
	var b strings.Builder
	done := len(before)
	for _, m := range sqlOption.FindAllStringSubmatchIndex(text, -1) {
		if m[2] < 0 {
			m = m[4:]
		}
		path := strings.Split(strings.ReplaceAll(text[m[2]:m[3]], `"`, ""), ".")
		isHeader := len(path) > 1 && path[len(path)-2] == "headers"
		if value := text[m[4]:m[5]]; m[5] > done && (isHeader || diag.IsSecretKey(path[len(path)-1])) && !strings.HasPrefix(value, "'${") {
			start := max(m[4], done)
			secrets = append(secrets, diag.SecretParts(value)...)
			b.WriteString(text[done:start] + secret.Mask(text[start:m[5]]))
			done = m[5]
		}
	}
	return secret.MaskAddresses(b.String() + text[done:]), secrets
}
