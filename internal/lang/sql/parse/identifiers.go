package parse

import (
	"regexp"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

var (
	firstIdentifier = regexp.MustCompile(`^\s*(?:"((?:[^"]|"")*)"|([^\s",.]+))\s*`)
	errNames        = pgerror.New(pgerror.InvalidName, "the text is not a list of names")
)

// SplitIdentifiers returns the names in a list. Those without quotes are put in lower case.
func SplitIdentifiers(text string, separator byte) (all []string, _ error) {
	for more := strings.TrimSpace(text) != ""; more; {
		m := firstIdentifier.FindStringSubmatch(text)
		if m == nil {
			return nil, errNames
		}
		folded := strings.Map(func(r rune) rune {
			if 'A' <= r && r <= 'Z' {
				return r | 0x20
			}
			return r
		}, m[2])
		all = append(all, strings.ReplaceAll(m[1], `""`, `"`)+folded)
		text, more = strings.CutPrefix(text[len(m[0]):], string(separator))
		if !more && text != "" {
			return nil, errNames
		}
	}
	return all, nil
}
