package value

import (
	"reflect"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// A variable is a codec that is bound to one Go variable. It checks the type once, so it is as fast as a generic codec,
// but its code is compiled only once. Its decoder needs the Go variable to be zero. It is not safe for concurrent use.

// AnyKey is a Codec for a type that is known only at run time.
type AnyKey struct{ *layout }

// AnyKeyOf is like KeyOf.
func AnyKeyOf(t reflect.Type, names ...string) (AnyKey, error) {
	l, err := layoutOf(t, "key", names, false)
	return AnyKey{&l}, err
}

// Any returns the same codec without its type argument.
func (c *Codec[T]) Any() AnyKey { return AnyKey{c.layout} }

// Type returns the Go type of the keys.
func (k AnyKey) Type() reflect.Type { return k.typ }

// variable is a Go variable with the layout of its type.
type variable struct {
	layout  *layout
	pointer any
	fields  mem.Fields
}

func (l *layout) bind(pointer any) variable {
	return variable{l, pointer, l.memory.In(reflect.ValueOf(pointer).Elem())}
}

// KeyVariable is a variable that holds a key.
type KeyVariable struct{ variable }

// Bind returns the codec of the variable at pointer.
func (k AnyKey) Bind(pointer any) *KeyVariable { return &KeyVariable{k.bind(pointer)} }

// Append is like Codec.Encode.
func (v *KeyVariable) Append(dst []byte) ([]byte, error) { return v.layout.appendKey(dst, v.fields) }

// Decode is like Codec.Decode.
func (v *KeyVariable) Decode(b []byte) error { return v.layout.decodeKey(b, v.pointer) }

// RowVariable is a variable that holds a row.
type RowVariable struct{ variable }

// Bind returns the codec of the variable at pointer.
func (r *AnyRow) Bind(pointer any) *RowVariable { return &RowVariable{r.bind(pointer)} }

// Append is like Row.Encode.
func (v *RowVariable) Append(dst []byte) ([]byte, error) {
	if v.layout.json {
		return v.layout.appendJSONRow(dst, v.pointer)
	}
	return v.layout.appendRow(dst, v.fields)
}

// Decode is like Row.DecodeInto.
func (v *RowVariable) Decode(b []byte) error { return v.layout.decodeRow(b, v.pointer, v.fields) }

// Any returns the same codec without its type argument.
func (c *Wire[T]) Any() *AnyWire { return c.w }

// WireVariable is a variable that holds a value for Wire.
type WireVariable struct {
	wire    *AnyWire
	pointer any
	fields  mem.Fields // of a struct that has only plain ones
}

// Bind returns the codec of the variable at pointer.
func (c *AnyWire) Bind(pointer any) *WireVariable {
	v := &WireVariable{wire: c, pointer: pointer}
	if c.w.plain != nil {
		v.fields = c.w.plain.In(reflect.ValueOf(pointer).Elem())
	}
	return v
}

// Append is like Wire.Append.
func (v *WireVariable) Append(dst []byte) ([]byte, error) {
	if v.wire.w.plain == nil {
		return v.wire.Append(dst, v.pointer)
	}
	dst, _ = appendPlainFields(appendList(dst, v.fields.Len()), v.fields, 0)
	return dst, nil
}

// Decode is like Wire.DecodeInto.
func (v *WireVariable) Decode(b []byte) (rest []byte, err error) {
	if v.wire.w.plain != nil {
		if rest, ok := decodePlainStruct(b, v.fields); ok {
			return rest, nil
		}
	}
	return v.wire.DecodeInto(b, v.pointer)
}
