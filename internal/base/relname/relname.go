// Package relname converts between the name of a table or a view in SQL, which has a schema, and the single text that
// names its source, its state or its sink.
package relname

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Public is the schema of a name that has no other.
const Public = "public"

// Name is a pair of identifiers, without quotes. An empty Schema means Public.
type Name struct{ Schema, Name string }

// String returns the state name, such as orders, sales.orders or sales.Order Items. It leaves out the schema Public,
// and quotes a part only if it has a character that separates names: in the result, in a list or in a renaming. It never
// begins with an underscore, which is reserved for the engine's own states.
func (n Name) String() string {
	schema := cmp.Or(n.Schema, Public)
	switch {
	case schema == Public && !strings.HasPrefix(n.Name, "_"):
		return quoteIfNeeded(n.Name)
	case strings.HasPrefix(schema, "_"):
		return Quote(schema) + "." + quoteIfNeeded(n.Name)
	}
	return quoteIfNeeded(schema) + "." + quoteIfNeeded(n.Name)
}

// SQL returns the name for a statement, with both parts in quotes.
func (n Name) SQL() string { return Quote(cmp.Or(n.Schema, Public)) + "." + Quote(n.Name) }

// Quote returns an identifier in double quotes.
func Quote(identifier string) string { return `"` + strings.ReplaceAll(identifier, `"`, `""`) + `"` }

func quoteIfNeeded(identifier string) string {
	if strings.ContainsAny(identifier, `.",=:`) {
		return Quote(identifier)
	}
	return identifier
}

// Parse is the inverse of Name.String. It also takes the schema Public, and quotes that are not needed. The result's
// Schema is never empty. ok is false if the text has an empty part, or more than two.
func Parse(text string) (_ Name, ok bool) {
	switch parts := Split(text); {
	case len(parts) > 2 || slices.Contains(parts, ""):
		return Name{}, false
	case len(parts) == 1:
		return Name{Public, parts[0]}, true
	default:
		return Name{parts[0], parts[1]}, true
	}
}

// Canonical returns the state name for any text that Parse takes. It returns other texts as they are.
func Canonical(text string) string {
	if n, ok := Parse(text); ok {
		return n.String()
	}
	return text
}

// quotedPart matches an identifier in double quotes that is the first part of a name.
var quotedPart = regexp.MustCompile(`^"((?:[^"]|"")*)"(\.|$)`)

// Split returns the parts of a name such as schema.table. A part may be in double quotes, as in SQL, and can then
// contain dots. Any other part is taken as it is written, and keeps its case.
func Split(text string) (parts []string) {
	for more := true; more; {
		var part string
		if m := quotedPart.FindStringSubmatch(text); m != nil {
			part = strings.ReplaceAll(m[1], `""`, `"`)
			text = text[len(m[0]):]
			more = m[2] == "."
		} else {
			part, text, more = strings.Cut(text, ".")
		}
		parts = append(parts, part)
	}
	return parts
}

// special matches the ASCII characters other than letters, digits, dots, hyphens and underscores.
var special = regexp.MustCompile(`[^\w.\-\x{80}-\x{10ffff}]`)

// Escape returns a state name in a form that is valid as a file name and in an HTTP header. As in a URL, an invalid
// character becomes a percent sign and two hexadecimal digits.
func Escape(name string) string {
	return special.ReplaceAllStringFunc(name, func(c string) string { return fmt.Sprintf("%%%02X", c[0]) })
}

// SuggestQuoted returns the hint for a name with capital letters, which SQL finds only in quotes. spelled is the name
// with those quotes.
func SuggestQuoted(spelled string) string {
	return "did you mean " + spelled + "? Write the double quotes too: SQL reads a name without them in lower case"
}

// Cut is strings.Cut for a text that begins with a name. It ignores a separator in double quotes.
func Cut(text, separator string) (name, rest string, found bool) {
	quoted := false
	for i := range len(text) {
		if text[i] == '"' {
			quoted = !quoted
		}
		if !quoted && strings.HasPrefix(text[i:], separator) {
			return text[:i], text[i+len(separator):], true
		}
	}
	return text, "", false
}
