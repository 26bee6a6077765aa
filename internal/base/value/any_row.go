package value

import "reflect"

// AnyRow is a Row for a type that is known only at run time. Its methods take a pointer to a value of that type.
// They are slower, so batches use Bind.
type AnyRow struct{ layout }

// AnyRowOf is like RowOf.
func AnyRowOf(t reflect.Type) (*AnyRow, error) {
	l, err := layoutOf(t, "value", nil, true)
	return &AnyRow{l}, err
}

// AnyCellOf is like CellOf.
func AnyCellOf(t reflect.Type) (*AnyRow, error) {
	l, err := cellLayout(t, "value", nil)
	return &AnyRow{l}, err
}

// RowField describes the Go value behind a column.
type RowField struct {
	Name     string
	Type     reflect.Type // without the wrapper of a Nullable scalar
	Nullable bool         // it is a pointer to a scalar, or has the form {V X; Valid bool}
	Message  bool         // it is a Protobuf message, or a pointer to one
	Form     *JSONForm    // nil for a scalar
}

// Fields describes the columns.
func (r *AnyRow) Fields() (all []RowField) {
	for _, f := range r.fields {
		all = append(all, RowField{Name: f.name, Type: f.typ, Nullable: f.null != never, Message: f.message, Form: f.form})
	}
	return all
}

// Append is like Row.Encode.
func (r *AnyRow) Append(dst []byte, from any) ([]byte, error) { return r.appendJSONRow(dst, from) }

// DecodeInto is like Row.DecodeInto.
func (r *AnyRow) DecodeInto(b []byte, into any) error {
	return r.decodeRow(b, into, r.memory.In(reflect.ValueOf(into).Elem()))
}

// Marshals reports whether the type is encoded by its own methods.
func (c *AnyWire) Marshals() bool { return c.w.marshals }

// IsMessage reports whether the type is encoded as a Protobuf message.
func (c *AnyWire) IsMessage() bool { return c.w.message }

// CutListHeader returns the length and the elements of the list with which b begins. null is true if b begins with null.
func CutListHeader(b []byte) (n int, null bool, rest []byte, err error) { return listOf(b) }

// AppendListHeader begins a list of n elements, in the form of AppendBinary.
func AppendListHeader(dst []byte, n int) []byte { return appendList(dst, n) }
