package decode

import (
	"bytes"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file describes how release 5435f998 stored the values of columns in SQL, which it read like fields in YAML. It
// kept most values as they were sent, so they can be corrected by reading the stored value again.

// SQLSource is a source in SQL, as Misread needs it.
type SQLSource struct {
	Name    string
	Format  *catalog.Format
	Key     []string                 // the primary key; nil for a stream
	Removes bool                     // the table has a condition for removing rows
	IsRead  func(column string) bool // reports whether a query reads the column
}

// Misread describes what release 5435f998 may have read wrongly of a source. It returns nil if there is nothing.
func (s SQLSource) Misread() *plan.Misread {
	f := s.Format
	m := &plan.Misread{Source: s.Name, Table: s.Key != nil, Unseen: s.Key == nil, Removes: s.Removes}
	m.NewCorrector = func() plan.Corrector { return (&corrector{format: f, readers: map[string]*sqlReader{}}).correct }
	m.IsNotText = func(name string, stored value.Value) bool {
		return f.SQL[name] != nil && isNotText(stored, f.SQL[name].Type)
	}
	for _, name := range slices.Sorted(maps.Keys(f.SQL)) {
		t, inKey := f.SQL[name].Type, slices.Contains(s.Key, name)
		hasSpellings := t.Elem() == sqlfunc.UUID || t.Kind == sqlfunc.Numeric.Kind && t.Precision > 0
		isRounded := inKey && t.Column().Kind != vec.Int && sqlfunc.Conforms(t) != nil
		switch {
		case !m.Table && (!wasMisread(f, t) || !s.IsRead(name)):
			continue
		case !m.Table:
			m.Lost = append(m.Lost, name)
		case inKey && hasSpellings && f.Changes == nil && (s.Removes || catalog.IsProperty(name)): // deletes could miss
			m.Lost = append(m.Lost, name)
			m.Unseen = true
		case lostDigits(f, t):
			m.Lost = append(m.Lost, name)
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

// isNotText implements plan.Misread.IsNotText.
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

// corrector implements plan.Corrector.
type corrector struct {
	format    *catalog.Format
	readers   map[string]*sqlReader
	mem       vec.Arena
	column    vec.Column
	old, next []byte
}

func (r *corrector) correct(name string, stored value.Value) (value.Value, plan.Verdict) {
	c := r.format.SQL[name]
	if c == nil || stored.IsNull() {
		return stored, plan.Right
	}
	seen, err := sqlfunc.Conform(stored, c.Type) // by queries
	switch {
	case err != nil: // it is a bad record for every query that reads it
		return stored, plan.Right
	case r.isDoubtful(stored, c.Type):
		return stored, plan.Doubtful
	}
	right := seen
	if wasMisread(r.format, c.Type) {
		if right, err = r.read(c, stored); err != nil {
			return stored, plan.Doubtful
		}
	} else if c.Type.Array || c.Type == sqlfunc.Interval {
		return stored, plan.Right // at most its spelling differs
	}
	if !c.Type.Array {
		seen = stored // which the table shows, and compares as a key
	}
	r.old, r.next = value.AppendBinary(r.old[:0], seen), value.AppendBinary(r.next[:0], right)
	switch {
	case bytes.Equal(r.old, r.next):
		return stored, plan.Right
	case maySendValues(r.format, c):
		return stored, plan.Doubtful
	}
	return right, plan.Corrected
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

// read reads a stored value as if the source had sent it.
func (r *corrector) read(c *catalog.SQLColumn, stored value.Value) (_ value.Value, err error) {
	r.mem.Reset()
	r.column.Reset(c.Type.Decoded(), 1)
	reader := r.readers[c.Name]
	if reader == nil {
		reader = newSQLReader(catalog.Target{SQL: c, Column: &r.column}, &r.mem, nil)
		r.readers[c.Name] = reader
	}
	switch {
	case r.format.Encoding == catalog.CSV:
		err = reader.setText(&r.column, 0, stored.Bytes())
	case r.format.Encoding == catalog.JSON && c.Type.Kind == sqlfunc.JSONB.Kind:
		return stored, nil
	case r.format.Encoding == catalog.JSON:
		var f jsonscan.Field
		if f, err = jsonscan.Value(value.AppendJSON(nil, stored)); err == nil {
			err = reader.setJSON(&r.column, 0, &f)
		}
	case c.Type.Kind == sqlfunc.JSONB.Kind:
		err = reader.setValue(&r.column, 0, jsonvalue.MarkText(stored, c.Type.Array))
	default:
		err = reader.setValue(&r.column, 0, stored)
	}
	if err != nil {
		return stored, err
	}
	return sqlfunc.Conform(r.column.Value(0), c.Type)
}
