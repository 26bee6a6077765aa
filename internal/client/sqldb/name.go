package sqldb

import (
	"regexp"
	"strings"
)

// quotedPart matches an identifier in double quotes that is the first part of a name.
var quotedPart = regexp.MustCompile(`^"((?:[^"]|"")*)"(\.|$)`)

// SplitName returns the parts of a name such as schema.table. A part may be in double quotes, as in SQL, and can then
// contain dots. Any other part is taken as it is written, and keeps its case.
func SplitName(name string) (parts []string) {
	for more := true; more; {
		var part string
		if m := quotedPart.FindStringSubmatch(name); m != nil {
			part, name, more = strings.ReplaceAll(m[1], `""`, `"`), name[len(m[0]):], m[2] == "."
		} else {
			part, name, more = strings.Cut(name, ".")
		}
		parts = append(parts, part)
	}
	return parts
}

// Quote writes each part of a name in double quotes, as both dialects take it. See SplitName.
func Quote(name string) string {
	parts := SplitName(name)
	for i, p := range parts {
		parts[i] = QuoteColumn(p)
	}
	return strings.Join(parts, ".")
}

// BareName returns the last part of a name, without quotes.
func BareName(name string) string {
	parts := SplitName(name)
	return parts[len(parts)-1]
}
