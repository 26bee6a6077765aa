// Package icebergrow describes the rows of an Iceberg sink, and checks them without a connection. Unlike the sink, it
// does not link the Iceberg library.
package icebergrow

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// Layout describes the rows that a sink writes.
type Layout struct {
	Columns []parquetrow.Column
	Key     []string // the columns that identify a row; none if rows are appended
	NotNull []string // the columns in which a null is a bad record
}

// Fields returns the columns with types that Iceberg has, and with provisional IDs.
func (l *Layout) Fields() []parquetrow.Field {
	const uintDigits = 20
	fields := make([]parquetrow.Field, len(l.Columns))
	for i, c := range l.Columns {
		f := &fields[i]
		f.Column = parquetrow.Replacing(c.InMicroseconds(), parquetrow.TypeInt16, parquetrow.TypeInt32)
		if f.Scalar() == parquetrow.TypeUint {
			f.Column = parquetrow.Replacing(f.Column, parquetrow.TypeUint, parquetrow.TypeDecimal)
			f.Precision, f.Scale = uintDigits, 0
		}
		if f.Precision == 0 {
			f.Precision = parquetrow.Precision
		}
		f.ID = i + 1
		f.ElemID = len(fields) + i + 1
		f.Required = slices.Contains(l.NotNull, c.Name)
	}
	return fields
}

// KeyFields picks the key's fields from a list, in the order of the key.
func (l *Layout) KeyFields(fields []parquetrow.Field) (key []parquetrow.Field) {
	for _, name := range l.Key {
		if f := find(fields, name); f != nil {
			key = append(key, *f)
		}
	}
	return key
}

func find(fields []parquetrow.Field, name string) *parquetrow.Field {
	for i := range fields {
		if fields[i].Name == name {
			return &fields[i]
		}
	}
	return nil
}

// Check validates the layout.
func (l *Layout) Check() error {
	if err := parquetrow.CheckColumns(l.Columns); err != nil {
		return err
	}
	fields := l.Fields()
	for i, f := range fields {
		if !parquetrow.HasKnownType(f.Column) {
			return fmt.Errorf("column %s has no known type", f.Name)
		}
		for _, earlier := range fields[:i] {
			if strings.EqualFold(earlier.Name, f.Name) {
				return fmt.Errorf("the columns %s and %s differ only in case, which Iceberg's readers ignore", earlier.Name, f.Name)
			}
		}
	}
	for i, name := range l.Key {
		switch f := find(fields, name); {
		case f == nil:
			return fmt.Errorf("the key has %s, which is not a column", name)
		case slices.Contains(l.Key[:i], name):
			return fmt.Errorf("the key has %s twice", name)
		case !isExact(f.Type):
			return fmt.Errorf("the key's column %s is a %s, which cannot identify a row in Iceberg; cast it to a decimal or a text",
				name, f.Type)
		}
	}
	return nil
}

// isExact reports whether a type is a scalar whose equal values have equal bytes.
func isExact(t parquetrow.Type) bool {
	return t != parquetrow.TypeList && t != parquetrow.TypeFloat && t != parquetrow.TypeFloat32
}

// Fits returns a function that checks whether a record can be written, for use while it can still be rejected. For a
// deletion, it checks only the key. It is safe for concurrent use.
func (l *Layout) Fits() func(key, value []byte) error {
	fields := l.Fields()
	rowFits := parquetrow.Checker(fields)
	keyFits := parquetrow.Checker(l.KeyFields(fields))
	upserts := len(l.Key) > 0
	return func(key, value []byte) error {
		if value == nil && upserts {
			return keyFits(key)
		}
		return rowFits(value)
	}
}

// Text lists the columns with their types, and the key.
func (l *Layout) Text() string {
	var columns []string
	for _, f := range l.Fields() {
		columns = append(columns, f.Name+" "+typeName(&f, f.Type))
	}
	text := strings.Join(columns, ", ")
	if len(l.Key) > 0 {
		text += "; key " + strings.Join(l.Key, ", ")
	}
	return text
}

func typeName(f *parquetrow.Field, t parquetrow.Type) string {
	switch t {
	case parquetrow.TypeList:
		return "list of " + typeName(f, f.Elem)
	case parquetrow.TypeDecimal:
		return fmt.Sprintf("decimal(%d,%d)", f.Precision, f.Scale)
	default:
		return t.String()
	}
}
