package names

import (
	"slices"
	"unicode/utf8"
)

// Index applies the rules of Match in the other direction: it finds the wanted field for a name in the data. A lookup
// allocates nothing, so it suits the members of each record. An Index is not safe for concurrent use.
type Index struct {
	fields      []string
	byLength    [][]int        // the positions of the fields, by the length of their names
	byWords     map[string]int // the position of the first field with each result of Snake
	isLowerCase bool           // isLowerASCII holds for all fields
	words       []byte         // a buffer
}

// NewIndex returns the index of some wanted fields.
func NewIndex(fields []string) *Index {
	x := &Index{fields: slices.Clone(fields), byWords: map[string]int{}, isLowerCase: true}
	for i, field := range fields {
		for len(x.byLength) <= len(field) {
			x.byLength = append(x.byLength, nil)
		}
		x.byLength[len(field)] = append(x.byLength[len(field)], i)
		words := Snake(field)
		if _, isShared := x.byWords[words]; !isShared {
			x.byWords[words] = i
		}
		x.isLowerCase = x.isLowerCase && isLowerASCII(field)
	}
	return x
}

// Find returns the position of the best field for a name that equals none of them, or -1.
func (x *Index) Find(name string) (position int, isByWords bool) {
	if x.isLowerCase && isLowerASCII(name) { // such names match only if they are equal
		return -1, false
	}
	if i := x.ByCase(name); i >= 0 {
		return i, false
	}
	return x.ByWords(name), true
}

// ByCase returns the position of the first field that differs from a name at most in case, or -1.
func (x *Index) ByCase(name string) int {
	if len(name) >= len(x.byLength) {
		return -1
	}
	for _, i := range x.byLength[len(name)] {
		if SameButCase(x.fields[i], name) {
			return i
		}
	}
	return -1
}

// ByWords returns the position of the first field that has the same words as a name, or -1.
func (x *Index) ByWords(name string) int {
	x.words = appendSnake(x.words[:0], name)
	if i, isFound := x.byWords[string(x.words)]; isFound {
		return i
	}
	return -1
}

// isLowerASCII reports whether a name is in ASCII and has no capitals.
func isLowerASCII(name string) bool {
	for i := range len(name) {
		if c := name[i]; 'A' <= c && c <= 'Z' || c >= utf8.RuneSelf {
			return false
		}
	}
	return true
}
