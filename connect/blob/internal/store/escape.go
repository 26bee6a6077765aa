package store

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A character that a store does not accept in a key is stored as __0x<hex>__. The encoding is that of gocloud.dev, and
// is part of the stored format: objects that its drivers wrote keep their keys.
var (
	escapeSequence  = regexp.MustCompile(`__0x([+-]?[0-9a-fA-F]+)__`)
	leadingSequence = regexp.MustCompile(`^` + escapeSequence.String())
)

// Escape encodes control characters, the slash of "../", the first character of what looks like an escape sequence,
// and every character c at byte offset i for which reserved, unless nil, returns true.
func Escape(key string, reserved func(c rune, i int) bool) string {
	var b strings.Builder
	for i, c := range key {
		_, ambiguous := decode(leadingSequence.FindString(key[i:]))
		if ambiguous || c < ' ' || c == '/' && strings.HasSuffix(key[:i], "..") || reserved != nil && reserved(c, i) {
			fmt.Fprintf(&b, "__%#x__", c)
		} else {
			b.WriteRune(c)
		}
	}
	return b.String()
}

// Unescape reverses Escape.
func Unescape(key string) string {
	return escapeSequence.ReplaceAllStringFunc(key, func(sequence string) string {
		if c, ok := decode(sequence); ok {
			return string(c)
		}
		return sequence
	})
}

func decode(sequence string) (rune, bool) {
	c, err := strconv.ParseInt(strings.TrimPrefix(strings.Trim(sequence, "_"), "0x"), 16, 32)
	return rune(c), err == nil
}
