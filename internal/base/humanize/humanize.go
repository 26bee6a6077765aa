// Package humanize formats numbers and lists for messages.
package humanize

import (
	"strconv"
	"strings"
)

// Int formats n with a comma between groups of three digits.
func Int(n int64) string {
	s := strconv.FormatInt(n, 10)
	for i := len(s) - 3; i > 0 && s[i-1] != '-'; i -= 3 {
		s = s[:i] + "," + s[i:]
	}
	return s
}

// Count formats n followed by the singular or the plural of what it counts.
func Count(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return Int(n) + " " + many
}

// Records formats a number of records.
func Records(n int64) string { return Count(n, "record", "records") }

// And joins words as in "a, b and c".
func And(words []string) string {
	if len(words) < 2 {
		return strings.Join(words, "")
	}
	last := len(words) - 1
	return strings.Join(words[:last], ", ") + " and " + words[last]
}
