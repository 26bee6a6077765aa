// Package columns describes how release 5435f998 stored the values of columns in SQL, which it read like fields in YAML.
// It kept most values as they were sent, so they can be corrected by reading the stored value again.
package columns

import (
	"bytes"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
)

// Table describes how a table or a stream of a file is decoded.
type Table struct {
	Name   string
	Format *catalog.Format
	// Key lists the columns of the primary key. It is nil for a stream.
	Key []string
	// Removes is set if the table has a condition for removing rows.
	Removes bool
	// IsRead reports whether any query reads a column.
	IsRead func(column string) bool
}

// Of returns nil if no column of a table can have been misread.
func Of(s Table) *misread.Source {
	f := s.Format
	m := &misread.Source{Name: s.Name, IsTable: s.Key != nil, Removes: s.Removes, Unseen: s.Key == nil}
	m.NewCorrector = func() misread.Corrector {
		r := &corrector{format: f, reader: decode.NewRereader(f)}
		return r.correct
	}
	m.IsNotText = func(column string, stored value.Value) bool {
		c := f.SQL[column]
		return c != nil && isNotText(stored, c.Type)
	}
	for _, name := range slices.Sorted(maps.Keys(f.SQL)) {
		t, inKey := f.SQL[name].Type, slices.Contains(s.Key, name)
		hasSpellings := t.Elem() == sqlfunc.UUID || t.Kind == sqlfunc.Numeric.Kind && t.Precision > 0
		isRounded := inKey && t.Column().Kind != vec.Int && sqlfunc.Conforms(t) != nil
		switch {
		case !m.IsTable:
			if !wasMisread(f, t) || !s.IsRead(name) {
				continue
			}
		case inKey && hasSpellings && f.Changes == nil && (s.Removes || catalog.IsProperty(name)): // deletes could miss
			m.Unseen = true
		case lostDigits(f, t):
		case !wasMisread(f, t) && !hasSpellings && !isRounded:
			continue
		}
		m.Columns = append(m.Columns, name)
	}
	if m.Columns == nil {
		return nil
	}
	return m
}

// wasMisread reports whether queries could get wrong values for a column of a type.
func wasMisread(f *catalog.Format, t sqlfunc.Type) bool {
	switch elem := t.Elem().Plain(); {
	case f.Encoding == catalog.CSV:
		return t == sqlfunc.Bytea
	case elem == sqlfunc.JSONB:
		return true
	default:
		return t.Array && slices.Contains([]sqlfunc.Type{sqlfunc.Numeric, sqlfunc.Bytea, sqlfunc.Date, sqlfunc.Timestamp}, elem)
	}
}

// lostDigits reports whether the numbers in a column of a type usually passed through a float.
func lostDigits(f *catalog.Format, t sqlfunc.Type) bool {
	if t.Kind == sqlfunc.JSONB.Kind {
		return f.Encoding == catalog.JSON
	}
	return t.Array && t.Kind == sqlfunc.Numeric.Kind && (f.Encoding == catalog.JSON || f.Changes != nil)
}

// isNotText implements Source.IsNotText.
func isNotText(v value.Value, t sqlfunc.Type) bool {
	switch kind := v.Kind(); {
	case t.Kind != sqlfunc.JSONB.Kind:
		return false
	case t.Array && kind == value.List:
		return slices.ContainsFunc(v.List(), func(e value.Value) bool { return isNotText(e, t.Elem()) })
	default:
		return kind != value.Null && kind != value.String && kind != value.Bytes
	}
}

// maySendValues reports whether the declaration of a source suggests that a string in a jsonb column is just a string.
// That is the case in MongoDB, whose documents have an _id, and in a field whose schema allows several kinds of values.
func maySendValues(f *catalog.Format, c *catalog.SQLColumn) bool {
	switch {
	case c.Type.Kind != sqlfunc.JSONB.Kind:
		return false
	case f.Changes != nil:
		return f.SQL["_id"] != nil
	}
	i := types.Index(f.Schema.Fields, c.Name)
	return i >= 0 && !c.Type.Array && f.Schema.Fields[i].Type.Kind == vec.Any
}

// corrector implements Corrector.
type corrector struct {
	format    *catalog.Format
	reader    *decode.Rereader
	old, next []byte
}

func (r *corrector) correct(name string, stored value.Value) (value.Value, misread.Verdict) {
	c := r.format.SQL[name]
	if c == nil || stored.IsNull() {
		return stored, misread.Right
	}
	seen, err := sqlfunc.Conform(stored, c.Type) // by queries
	switch {
	case err != nil: // it is a bad record for every query that reads it
		return stored, misread.Right
	case r.isDoubtful(stored, c.Type):
		return stored, misread.Doubtful
	}
	right := seen
	if wasMisread(r.format, c.Type) {
		if right, err = r.reader.Read(c, stored); err != nil {
			return stored, misread.Doubtful
		}
	} else if c.Type.Array || c.Type == sqlfunc.Interval {
		return stored, misread.Right // at most its spelling differs
	}
	if !c.Type.Array {
		seen = stored // which the table shows, and compares as a key
	}
	r.old, r.next = value.AppendBinary(r.old[:0], seen), value.AppendBinary(r.next[:0], right)
	switch {
	case bytes.Equal(r.old, r.next):
		return stored, misread.Right
	case maySendValues(r.format, c):
		return stored, misread.Doubtful
	}
	return right, misread.Corrected
}

// isDoubtful reports whether several inputs that differ today would all have been stored as v.
func (r *corrector) isDoubtful(v value.Value, t sqlfunc.Type) bool {
	changes := r.format.Changes != nil
	switch {
	case !wasMisread(r.format, t), r.format.Encoding != catalog.JSON && !changes:
		return false
	case t.Kind == sqlfunc.Bytea.Kind: // the setting binary has not been applied
		return changes && contains(v, value.String)
	case t.Kind == sqlfunc.JSONB.Kind, t.Kind == sqlfunc.Numeric.Kind:
		return contains(v, value.Float)
	}
	return false
}

// contains reports whether a value, or one within it, has a kind.
func contains(v value.Value, kind value.Kind) bool {
	var parts []value.Value
	switch v.Kind() {
	case value.List:
		parts = v.List()
	case value.Object:
		parts = v.Pairs()
	default:
		return v.Kind() == kind
	}
	return slices.ContainsFunc(parts, func(p value.Value) bool { return contains(p, kind) })
}
