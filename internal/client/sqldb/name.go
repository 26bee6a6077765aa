package sqldb

import (
	"strings"

	"github.com/tridentd/tridentd/internal/base/relname"
)

// Quote writes each part of a name in double quotes, as both dialects take it. See relname.Split.
func Quote(name string) string {
	parts := relname.Split(name)
	for i, p := range parts {
		parts[i] = QuoteColumn(p)
	}
	return strings.Join(parts, ".")
}

// BareName returns the last part of a name, without quotes.
func BareName(name string) string {
	parts := relname.Split(name)
	return parts[len(parts)-1]
}
