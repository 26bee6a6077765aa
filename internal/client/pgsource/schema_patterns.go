package pgsource

import (
	"path"
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// IsPattern reports whether a text is a valid pattern for Matches.
func IsPattern(pattern string) bool {
	_, err := path.Match(pattern, "")
	_, isName := relname.Parse(pattern)
	return err == nil && isName
}

// Matches reports whether a table or a view has a name, or matches it as a valid pattern. The default schema is public.
func Matches(pattern string, relation relname.Name) bool {
	wanted, ok := relname.Parse(pattern)
	matches := func(pattern, name string) bool {
		matched, _ := path.Match(pattern, strings.ReplaceAll(name, "/", "_")) // so that * matches a slash too
		return matched || pattern == name
	}
	return ok && matches(wanted.Schema, relation.Schema) && matches(wanted.Name, relation.Name)
}
