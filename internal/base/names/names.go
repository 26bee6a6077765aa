// Package names converts Go names to user-facing names, and suggests corrections for misspelled names.
//
// Both are pure functions of their arguments, and the order of candidates does not affect the result.
package names

import (
	"strings"
	"unicode"
	"unicode/utf8"
)

// Savepoints is the default savepoint directory, next to the pipelines' data directories.
const Savepoints = "savepoints"

// Reserved reports whether a pipeline name is forbidden because its data directory would be the savepoint directory. It
// ignores case, as some file systems do.
func Reserved(pipeline string) bool { return strings.EqualFold(pipeline, Savepoints) }

// Snake returns the snake_case form of a Go identifier: DepDelay gives dep_delay, ID gives id, HTTPPort gives
// http_port. A run of capitals is one word; its last letter begins the next word if a small letter follows, except
// for the s of a plural (UserIDs gives user_ids). Digits stay with the word before them.
func Snake(goName string) string { return string(appendSnake(nil, goName)) }

// appendSnake appends the result of Snake.
func appendSnake(dst []byte, name string) []byte {
	previous := '_'
	for i, r := range name {
		if unicode.IsUpper(r) && previous != '_' && beginsWord(previous, name[i+utf8.RuneLen(r):]) {
			dst = append(dst, '_')
		}
		dst = utf8.AppendRune(dst, unicode.ToLower(r))
		previous = r
	}
	return dst
}

// beginsWord reports whether a capital begins a word, given the letter before it and the text after it.
func beginsWord(previous rune, rest string) bool {
	if !unicode.IsUpper(previous) {
		return true
	}
	next, size := utf8.DecodeRuneInString(rest)
	if !unicode.IsLower(next) {
		return false
	}
	afterNext, _ := utf8.DecodeRuneInString(rest[size:])
	plural := next == 's' && (len(rest) == size || unicode.IsUpper(afterNext))
	return !plural
}

// Nearest returns the candidate that s was most likely meant to be. Letter case doesn't count; insertions,
// deletions, substitutions and swaps of neighbours do, up to a third of the length of s (at least one). Among
// equally near candidates the first in byte order wins. ok is false if none is near enough.
func Nearest(s string, candidates []string) (name string, ok bool) {
	if s == "" {
		return "", false
	}
	want := []rune(strings.ToLower(s))
	best := max(1, len(want)/3) + 1
	for _, c := range candidates {
		have := []rune(strings.ToLower(c))
		if len(have) == 0 || len(have)-len(want) > best || len(want)-len(have) > best {
			continue
		}
		d := distance(want, have)
		// A distance as large as the word itself would suggest something that shares no letter with it.
		if d >= len(want) && d > 0 {
			continue
		}
		if d < best || d == best && ok && c < name {
			name = c
			best = d
			ok = true
		}
	}
	return name, ok
}

// distance is the optimal string alignment distance of a and b.
func distance(a, b []rune) int {
	before := make([]int, len(b)+1)
	prev := make([]int, len(b)+1)
	cur := make([]int, len(b)+1)
	for j := range prev {
		prev[j] = j
	}
	for i := 1; i <= len(a); i++ {
		cur[0] = i
		for j := 1; j <= len(b); j++ {
			cost := 1
			if a[i-1] == b[j-1] {
				cost = 0
			}
			cur[j] = min(prev[j]+1, cur[j-1]+1, prev[j-1]+cost)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				cur[j] = min(cur[j], before[j-2]+1)
			}
		}
		oldest := before
		before = prev
		prev = cur
		cur = oldest
	}
	return prev[len(b)]
}
