package yaml

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/lang/diag"
)

// lookalike finds the characters that web pages and word processors substitute, where YAML needs a space, a dash or a
// quote. Its first group is the character.
var lookalike = regexp.MustCompile(`(?:^ *|[:,\[{-] *)([^\P{Zs} ]|[\x{200b}\x{feff}–‘’“”„])`)

// reportLookalikes adds the first such character to the problems of a file, because it is their likely cause.
func reportLookalikes(r *diag.Reporter) {
	for i, line := range r.Lines {
		line, _, _ = strings.Cut(line, "#")
		m := lookalike.FindStringSubmatchIndex(line)
		if m == nil || strings.Count(line[:m[2]], `"`)%2 == 1 || strings.Count(line[:m[2]], "'")%2 == 1 {
			continue
		}
		c, _ := utf8.DecodeRuneInString(line[m[2]:])
		what, hint := "a non-breaking or invisible space", "replace each with an ordinary space"
		switch c {
		case '–':
			what, hint = "a typographic dash", "replace each with -"
		case '‘', '’', '“', '”', '„':
			what, hint = "a typographic quote", `replace each with ' or "`
		}
		r.Add(diag.Pos{Line: i + 1, Column: utf8.RuneCountInString(line[:m[2]]) + 1}, hint,
			"YAML reads %s (%U) as part of the text", what, c)
		return
	}
}
