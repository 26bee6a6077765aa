package safetext

import (
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Decode returns the text of a file that an editor has saved. A byte order mark selects UTF-8 or UTF-16, and is removed.
// Content without one is returned unchanged, so the caller can report where it is not UTF-8.
func Decode[T string | []byte](content T) string {
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(content)) // it replaces invalid UTF-16
	return string(text)
}
