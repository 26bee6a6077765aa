package parquetrow

import (
	"reflect"

	"github.com/parquet-go/parquet-go"
)

// Field is a column of a file.
//
// A field with an ID follows the rules of Iceberg: a decimal is stored in the smallest type that holds it, JSON is a
// plain string, and times are finite. A Writer of such fields also limits the bytes that it holds back for wide rows.
type Field struct {
	Column
	ID, ElemID             int
	Required, ElemRequired bool
}

// FieldsOf returns optional fields without IDs.
func FieldsOf(columns []Column) []Field {
	fields := make([]Field, len(columns))
	for i, c := range columns {
		fields[i].Column = c
	}
	return fields
}

// Scalar returns the type of the field, or that of its elements if it is a list.
func (f *Field) Scalar() Type {
	if f.Type == TypeList {
		return f.Elem
	}
	return f.Type
}

// isIceberg reports whether the field follows the rules of Iceberg. See Field.
func (f *Field) isIceberg() bool { return f.ID != 0 }

// The definition levels of the values in a row. They are those of optional fields, whatever a file uses.
const (
	levelNull        = iota
	levelPresent     // a scalar, or an empty list
	levelNullElement // of a list
	levelElement
)

// message is a group that keeps its fields in the given order. A plain parquet.Group sorts them by name.
type message struct {
	parquet.Group
	fields []parquet.Field
}

func (m message) Fields() []parquet.Field { return m.fields }

type messageField struct {
	parquet.Node
	name string
}

func (f messageField) Name() string { return f.name }

// Value implements parquet.Field. The library calls it only for rows that are Go structs, which are never written.
func (f messageField) Value(reflect.Value) reflect.Value {
	panic("parquetrow: a row of Parquet is written by its values")
}

func schemaOf(fields []Field) *parquet.Schema {
	m := message{Group: parquet.Group{}}
	for i := range fields {
		f := &fields[i]
		n := member(f.node(f.Type), f.ID, f.Required)
		m.Group[f.Name] = n
		m.fields = append(m.fields, messageField{n, f.Name})
	}
	return parquet.NewSchema("row", m)
}

func member(n parquet.Node, id int, required bool) parquet.Node {
	if !required {
		n = parquet.Optional(n)
	}
	if id != 0 {
		n = parquet.FieldID(n, id)
	}
	return n
}

// node maps a Type to its Parquet type. Lists use the standard three-level structure.
func (f *Field) node(t Type) parquet.Node {
	switch t {
	case TypeBool:
		return parquet.Leaf(parquet.BooleanType)
	case TypeInt:
		return parquet.Leaf(parquet.Int64Type)
	case TypeInt16, TypeInt32:
		return parquet.Int(t.bits())
	case TypeFloat32:
		return parquet.Leaf(parquet.FloatType)
	case TypeUint:
		return parquet.Uint(64)
	case TypeFloat:
		return parquet.Leaf(parquet.DoubleType)
	case TypeDecimal:
		return parquet.Decimal(f.Scale, f.precision(), f.decimalType())
	case TypeString:
		return parquet.Encoded(parquet.String(), &parquet.RLEDictionary)
	case TypeBytes:
		return parquet.Leaf(parquet.ByteArrayType)
	case TypeTimestamp:
		return parquet.Timestamp(parquet.Nanosecond)
	case TypeTimestampMicros:
		return parquet.Timestamp(parquet.Microsecond)
	case TypeLocalTimestamp:
		return parquet.TimestampAdjusted(parquet.Microsecond, false)
	case TypeDate:
		return parquet.Date()
	case TypeUUID:
		return parquet.UUID()
	case TypeTime:
		return parquet.TimeAdjusted(parquet.Microsecond, false)
	case TypeJSON, TypeJSONText:
		if f.isIceberg() {
			return parquet.String()
		}
		return parquet.JSON()
	case TypeList:
		return parquet.List(member(f.node(f.Elem), f.ElemID, f.ElemRequired))
	}
	panic("parquetrow: a column of no type")
}
