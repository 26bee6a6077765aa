package schemacodec

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

var (
	errCut  = errors.New("the record ends within a value")
	errDeep = fmt.Errorf("values are nested more than %d deep", maxDepth)
)

// wholeValue names the content of a record that is not an object, such as a plain string.
const wholeValue = "value"

// Convert stores a value in row i of a column that has a different type, or explains why it cannot.
type Convert func(c *vec.Column, i int, v value.Value) error

// node is a wanted field: its column, its wanted members, or both.
type node struct {
	name    string
	col     *vec.Column // nil if only members are wanted
	members []*node
	convert Convert
	// convertsAny is set if convert also gets the values for a column of type any.
	convertsAny bool
}

// tree arranges targets by their paths. flat, unless nil, reports whether a path is the whole name of a field, as the
// names of Parquet columns may contain dots.
func tree(targets []Target, convert Convert, flat func(path string) bool) *node {
	root := &node{}
	for _, t := range targets {
		at := root
		names := []string{t.Name}
		if flat == nil || !flat(t.Name) {
			names = strings.Split(t.Name, ".")
		}
		for _, name := range names {
			i := slices.IndexFunc(at.members, func(m *node) bool { return m.name == name })
			if i < 0 {
				i = len(at.members)
				at.members = append(at.members, &node{name: name})
			}
			at = at.members[i]
		}
		at.col, at.convert = t.Col, convert
		if t.Convert != nil {
			at.convert, at.convertsAny = t.Convert, true
		}
	}
	return root
}

// setNull sets row i of all columns at and below n to null.
func (n *node) setNull(i int) {
	if n.col != nil {
		n.col.SetNull(i)
	}
	for _, m := range n.members {
		m.setNull(i)
	}
}

// set stores v in row i of n's own column.
func (n *node) set(v value.Value, i int) error {
	fits := n.col.Type.Kind == vec.KindOf(v)
	if n.col.Type.Kind == vec.Any {
		fits = !n.convertsAny
	}
	if fits || v.IsNull() {
		return n.col.SetValue(i, v)
	}
	return n.convert(n.col, i, v)
}

// fill sets row i of all columns at and below n from v.
func (n *node) fill(v value.Value, i int) error {
	if n.col != nil {
		if err := n.set(v, i); err != nil || len(n.members) == 0 {
			return err
		}
	}
	if !v.IsNull() && v.Kind() != value.Object {
		return mismatch(article(v), "a record")
	}
	for _, m := range n.members {
		inner := v
		if !v.IsNull() {
			inner, _ = v.Member(m.name)
		}
		if err := m.fill(inner, i); err != nil {
			return fmt.Errorf("field %s: %w", m.name, err)
		}
	}
	return nil
}

// fillWhole fills the root n from a record that is not an object.
func (n *node) fillWhole(v value.Value, i int) error {
	n.setNull(i)
	for _, m := range n.members {
		if m.name == wholeValue {
			return m.fill(v, i)
		}
	}
	if len(n.members) == 0 {
		return nil
	}
	return fmt.Errorf("the record is %s and has no fields; read it as the field %s", article(v), wholeValue)
}

// stringOf returns a string that refers to b.
func stringOf(b []byte) (value.Value, error) {
	if !utf8.Valid(b) {
		return value.Value{}, fmt.Errorf("%.40q is not UTF-8", b)
	}
	return value.StringOf(vec.Text(b)), nil
}

// appendValue appends to a list that grows in mem.
func appendValue(mem *vec.Arena, list []value.Value, v value.Value) []value.Value {
	if len(list) == cap(list) {
		list = append(mem.Values(max(4, 2*len(list)))[:0], list...)
	}
	return append(list, v)
}
