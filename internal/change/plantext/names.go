package plantext

import (
	"slices"
	"strings"
)

// leadingName returns the longest of the known names with which a text begins, or "". One of the terminators or the end
// of the text must follow it.
func leadingName(text string, known []string, terminators ...string) (longest string) {
	for _, name := range known {
		rest, ok := strings.CutPrefix(text, name)
		ends := rest == "" || slices.ContainsFunc(terminators, func(t string) bool { return strings.HasPrefix(rest, t) })
		if ok && ends && len(name) > len(longest) {
			longest = name
		}
	}
	return longest
}

// cutNames decodes the list of names with which a text begins. rest is empty, or begins with the terminator.
func cutNames(text string, known []string, separator, terminator string) (names []string, rest string) {
	for more := true; more; {
		name := leadingName(text, known, separator, terminator)
		if name == "" {
			name, _, _ = strings.Cut(text, separator)
			name, _, _ = strings.Cut(name, terminator)
		}
		names = append(names, name)
		text, more = strings.CutPrefix(text[len(name):], separator)
	}
	return names, text
}
