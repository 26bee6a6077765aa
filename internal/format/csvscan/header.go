package csvscan

import (
	"strconv"
	"strings"
	"unicode"

	"github.com/tridentd/tridentd/internal/base/names"
)

// Fold returns the form in which column names are compared if they do not match exactly: lower case, without
// surrounding spaces, and with one underscore for each run of spaces, hyphens and underscores between words.
func Fold(name string) string {
	name = strings.ToLower(strings.TrimSpace(name))
	between := func(r rune) bool { return r == '-' || unicode.IsSpace(r) }
	if !strings.ContainsFunc(name, between) {
		return name
	}
	return strings.Join(strings.FieldsFunc(name, func(r rune) bool { return r == '_' || between(r) }), "_")
}

// Name returns the name by which a pipeline refers to the column at index i. That of a column without a name, such as
// the index that pandas writes, is column_N, counted from 1.
func Name(written string, i int) string {
	if strings.TrimSpace(written) == "" {
		return "column_" + strconv.Itoa(i+1)
	}
	return written
}

// Results of Header.Find other than an index.
const (
	Missing = -1 // no column has the name
	Twice   = -2 // several columns have it
)

// Header finds the columns of a header line by name.
type Header struct{ exact, folded, worded, unnamed map[string]int }

// NewHeader indexes the names of columns.
func NewHeader(columns []string) Header {
	h := Header{make(map[string]int, len(columns)), make(map[string]int, len(columns)), map[string]int{}, map[string]int{}}
	add := func(m map[string]int, name string, i int) {
		if _, ok := m[name]; ok {
			i = Twice
		}
		m[name] = i
	}
	for i, name := range columns {
		add(h.exact, name, i)
		add(h.folded, Fold(name), i)
		add(h.worded, Fold(names.Snake(name)), i)
		if positional := Name(name, i); positional != name {
			h.unnamed[positional] = i
		}
	}
	return h
}

// Find returns the index of the column with exactly that name, or else of the one whose name folds to the same, or
// else of the unnamed one with that Name, or else of the one with the same words. It returns Missing or Twice if there
// is not exactly one.
func (h Header) Find(name string) int {
	if i, ok := h.exact[name]; ok {
		return i
	}
	if i, ok := h.folded[Fold(name)]; ok {
		return i
	}
	if i, ok := h.unnamed[name]; ok {
		return i
	}
	if i, ok := h.worded[Fold(names.Snake(name))]; ok {
		return i
	}
	return Missing
}

// List joins column names for a message. It shortens a long list and quotes names that are not printable.
func List(columns []string) string {
	const most = 400
	var b strings.Builder
	for i, name := range columns {
		if i > 0 {
			b.WriteByte(',')
		}
		if b.Len()+len(name) > most {
			b.WriteString("… (" + strconv.Itoa(len(columns)) + " columns)")
			break
		}
		if quoted := strconv.Quote(name); len(quoted) > len(name)+2 {
			name = quoted
		}
		b.WriteString(name)
	}
	return b.String()
}
