package parse

import (
	"regexp"
	"strings"
)

// This file handles what a script for psql has besides SQL.

// psqlPart matches the commands that pg_dump writes for psql, and the rows after a COPY. Its only capturing group holds
// those rows.
var psqlPart = regexp.MustCompile(
	`(?m)^\\(?:restrict|unrestrict|connect|encoding)\b.*$|^COPY .* FROM stdin;\n((?:.*\n)*?\\\.)$`)

// maxLookalikes limits how often a text is scanned for a part that turns out to be inside a string or a comment.
const maxLookalikes = 100

// withoutPsql returns a text in which spaces replace the commands of psql and the rows of COPY, and counts the commands.
func withoutPsql(text string) (_ string, commands int) {
	if !strings.Contains(text, `\`) { // each psqlPart has one
		return text, 0
	}
	var b strings.Builder
	done, lookalikes := 0, 0
	for _, m := range psqlPart.FindAllStringSubmatchIndex(text, -1) {
		if _, err := scan(text[done:m[0]]); err != nil {
			lookalikes++
			if lookalikes == maxLookalikes {
				break
			}
			continue
		}
		start := m[2]
		if start < 0 {
			start, commands = m[0], commands+1
		}
		b.WriteString(text[done:start] + strings.Repeat(" ", m[1]-start))
		done = m[1]
	}
	return b.String() + text[done:], commands
}

// statementEnd returns the index of the semicolon that ends the first statement, or -1. The actions of a rule and the
// body of a function in BEGIN ATOMIC have semicolons of their own.
func statementEnd(tokens []token) int {
	s := statement{tokens: tokens}
	isRule := s.hasAt(0, []string{"create", "rule"}) || s.hasAt(0, []string{"create", "or", "replace", "rule"})
	depth, inBody := 0, false
	for i, t := range tokens {
		switch {
		case t.word == ";" && depth <= 0:
			return i
		case t.word == "begin" && s.hasAt(0, []string{"create"}) && s.hasAt(i+1, []string{"atomic"}):
			depth, inBody = depth+1, true
		case isRule && t.word == "(", inBody && t.word == "case":
			depth++
		case isRule && t.word == ")", inBody && t.word == "end":
			depth--
		}
	}
	return -1
}
