package schemacodec

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/names"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// origin is a node in the tree that the dotted names of a row's fields form. A leaf takes its value from a column, and
// any other node is a record of its members.
type origin struct {
	name    string
	at      int // the index of the column; -1 unless this is a leaf
	typ     vec.Type
	members []*origin
}

// origins groups the fields of rows by the nested record that contains them. It is an error for a field to be a value
// and also have fields.
func origins(fields []Field) (*origin, error) {
	root := &origin{at: -1}
	for i, f := range fields {
		at := root
		for name := range strings.SplitSeq(f.Name, ".") {
			next := at.take(name)
			if next == nil {
				next = &origin{name: name, at: -1}
				at.members = append(at.members, next)
			}
			at = next
			if at.at >= 0 {
				return nil, fmt.Errorf("fields %s and %s: a field is a value or has fields", fields[at.at].Name, f.Name)
			}
		}
		if len(at.members) > 0 {
			return nil, fmt.Errorf("field %s: it is a value, and has fields", f.Name)
		}
		at.at, at.typ = i, f.Type
	}
	return root, nil
}

// take returns the member with the given name, or nil.
func (o *origin) take(name string) *origin {
	for _, m := range o.members {
		if m.name == name {
			return m
		}
	}
	return nil
}

// null reports whether all columns at or below o are null in row i.
func (o *origin) null(cols []*vec.Column, i int) bool {
	if o.at >= 0 {
		return cols[o.at].IsNull(i)
	}
	for _, m := range o.members {
		if !m.null(cols, i) {
			return false
		}
	}
	return true
}

// ErrNoSuchField says that the rows have a field which the schema lacks.
var ErrNoSuchField = errors.New("no such field")

// misfits collects the reasons why rows cannot be written with a schema.
type misfits struct{ errs []error }

func (m *misfits) add(path, format string, args ...any) {
	m.errs = append(m.errs, fmt.Errorf("field %s: "+format, append([]any{path}, args...)...))
}

// unplaced adds an error for each member of o that the schema's record lacks. known lists that record's fields.
func (m *misfits) unplaced(o *origin, prefix, where string, known []string) {
	for _, c := range o.members {
		switch near, ok := names.Nearest(c.name, known); {
		case slices.Contains(known, c.name):
		case ok:
			m.add(prefix+c.name, "%s has %w; did it mean %s?", where, ErrNoSuchField, near)
		default:
			m.add(prefix+c.name, "%s has %w", where, ErrNoSuchField)
		}
	}
}

// err joins the collected errors. Callers can get them individually through Unwrap() []error.
func (m *misfits) err() error { return errors.Join(m.errs...) }

// mismatch is the error for a value or a type that a schema does not take.
func mismatch(found, want string) error { return fmt.Errorf("expected %s, found %s", want, found) }

// errNotFinite is the error for an infinite time or a decimal NaN, which only a string can hold.
func errNotFinite(v value.Value, want string) error {
	return fmt.Errorf("%s cannot hold %s; use a string in the schema, or replace the value with nullif()", want, v)
}

// decimalOf returns an int or a decimal as a decimal.
func decimalOf(v value.Value) decimal.Decimal {
	if v.Kind() == value.Int {
		return decimal.FromInt(v.Int())
	}
	return v.Decimal()
}

// article names the type of a value for a message, as in "an int".
func article(v value.Value) string {
	if v.IsNull() {
		return "null"
	}
	return vec.Type{Kind: vec.KindOf(v)}.Article()
}

// typeText describes a column's type for a message.
func typeText(t vec.Type) string {
	switch t.Kind {
	case vec.Null:
		return "nothing but null"
	case vec.Any:
		return "one value"
	default:
		return t.Article()
	}
}

// fit says whether a type of a schema can hold values of some kind.
type fit uint8

const (
	fitsDirectly fit = iota // the type holds them directly
	converted               // the type holds them after a conversion
	doesNotFit              // the type cannot hold them
)
