package pgtext

import (
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
)

// Hstore is a value of the type hstore. Its keys are distinct, and sorted by length and then by their bytes.
type Hstore []Pair

// Pair is a key of an Hstore with its value.
type Pair struct {
	Key, Value string
	Null       bool // the value is null, and Value is empty
}

func compareKeys(a, b Pair) int {
	return cmp.Or(cmp.Compare(len(a.Key), len(b.Key)), strings.Compare(a.Key, b.Key))
}

// NewHstore sorts pairs in place, and keeps the first of those that have the same key.
func NewHstore(pairs []Pair) Hstore {
	slices.SortStableFunc(pairs, compareKeys)
	return slices.CompactFunc(pairs, func(a, b Pair) bool { return a.Key == b.Key })
}

// Find returns the pair with a key. If there is none, the pair that it returns has a null value.
func (h Hstore) Find(key string) (_ Pair, found bool) {
	i, found := slices.BinarySearchFunc(h, Pair{Key: key}, compareKeys)
	if !found {
		return Pair{Key: key, Null: true}, false
	}
	return h[i], true
}

var hstoreEscapes = strings.NewReplacer(`\`, `\\`, `"`, `\"`)

func (h Hstore) String() string {
	texts := make([]string, len(h))
	for i, p := range h {
		text := "NULL"
		if !p.Null {
			text = `"` + hstoreEscapes.Replace(p.Value) + `"`
		}
		texts[i] = `"` + hstoreEscapes.Replace(p.Key) + `"=>` + text
	}
	return strings.Join(texts, ", ")
}

// ParseHstore reads a text such as a=>1, "b c"=>NULL.
func ParseHstore(s string) (Hstore, error) {
	pairs := make([]Pair, 0, strings.Count(s, "=>"))
	for rest := skipSpaces(s); rest != ""; {
		p, after, ok := cutPair(rest)
		if !ok || after != "" && after[0] != ',' {
			return nil, pgerror.Errorf(pgerror.SyntaxError, "%.60q is not a valid hstore", s)
		}
		pairs = append(pairs, p)
		rest = skipSpaces(strings.TrimPrefix(after, ","))
	}
	return NewHstore(pairs), nil
}

func skipSpaces(s string) string { return strings.TrimLeft(s, Spaces) }

// cutPair reads the pair at the start of s, and the spaces after it.
func cutPair(s string) (p Pair, rest string, ok bool) {
	p.Key, rest, ok = cutWord(s, Spaces+"=")
	rest, hasArrow := strings.CutPrefix(skipSpaces(rest), "=>")
	if !ok || !hasArrow {
		return p, "", false
	}
	rest = skipSpaces(rest)
	quoted := strings.HasPrefix(rest, `"`)
	p.Value, rest, ok = cutWord(rest, Spaces+",")
	if !quoted && strings.EqualFold(p.Value, "null") {
		p = Pair{Key: p.Key, Null: true}
	}
	return p, skipSpaces(rest), ok
}

// cutWord reads a key or a value. Without quotes, it ends before one of the delimiters.
func cutWord(s, delimiters string) (word, rest string, ok bool) {
	s, quoted := strings.CutPrefix(s, `"`)
	if quoted {
		delimiters = `"`
	}
	end := 0
	for end < len(s) && strings.IndexByte(delimiters, s[end]) < 0 {
		if s[end] == '\\' {
			end++
		}
		end++
	}
	switch {
	case end > len(s), quoted && end == len(s):
		return "", "", false
	case quoted:
		return withoutBackslashes(s[:end]), s[end+1:], true
	}
	return withoutBackslashes(s[:end]), s[end:], end > 0
}

var backslashes = strings.NewReplacer(`\\`, `\`, `\`, "")

func withoutBackslashes(s string) string {
	if !strings.Contains(s, `\`) {
		return s
	}
	return backslashes.Replace(s)
}
