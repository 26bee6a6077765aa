package value

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/state"
)

// Codec encodes a Go type as a key: a scalar as one column, a struct as its exported fields in order. Decode(Encode(x))
// is x (apart from -0, which is 0, and the bits of a NaN), and equal values have equal bytes. It is safe for use by many goroutines at once.
type Codec[T any] struct {
	layout *layout // not embedded, because the compiler would repeat its methods for each T
	typed  mem.TypedLayout[T]
}

// Row encodes a Go type as a row of values: like Codec, and in addition nested structs, slices and maps, each as
// one column of type "any" that holds JSON text (maps by sorted key). A Protobuf message is a column of bytes.
type Row[T any] struct {
	layout *layout // see Codec
	typed  mem.TypedLayout[T]
}

// KeyOf returns the codec of keys of type T. Scalars are strings, integers, floats, bools, decimal.Decimal, time.Time,
// []byte and arrays of bytes; their column is named names[0], "key" by default. A struct's columns are its exported
// fields in snake_case or under the name of a `trident:"name"` tag ("-" leaves a field out), embedded structs
// included; names, if given, replace them. Pointers to scalars and structs of the form {V X; Valid bool} may be null.
// The zero time.Time is null; other times outside the years 1 to 9999 are errors of Encode.
func KeyOf[T any](names ...string) (*Codec[T], error) {
	l, err := layoutOf(reflect.TypeFor[T](), "key", names, false)
	if err != nil {
		return nil, err
	}
	return &Codec[T]{&l, mem.Typed[T](l.memory)}, nil
}

// RowOf returns the codec of rows of type T, with the rules of KeyOf; a scalar's column is "value" by default.
func RowOf[T any](names ...string) (*Row[T], error) {
	l, err := layoutOf(reflect.TypeFor[T](), "value", names, true)
	if err != nil {
		return nil, err
	}
	return &Row[T]{&l, mem.Typed[T](l.memory)}, nil
}

// CellOf is RowOf with always exactly one column: a struct that isn't a scalar becomes JSON text as a whole.
func CellOf[T any](names ...string) (*Row[T], error) {
	l, err := cellLayout(reflect.TypeFor[T](), "value", names)
	if err != nil {
		return nil, err
	}
	return &Row[T]{&l, mem.Typed[T](l.memory)}, nil
}

// Encode appends the key of t. Only a value that its column can't hold is an error (a time out of range).
func (c *Codec[T]) Encode(dst []byte, t T) ([]byte, error) {
	return c.layout.appendKey(dst, c.typed.In(&t))
}

// Append is like Encode, but panics with a *batch.Error instead of returning an error. It is for callers that cannot
// attribute the error to a record.
func (c *Codec[T]) Append(dst []byte, t T) []byte {
	dst, err := c.layout.appendKey(dst, c.typed.In(&t))
	if err != nil {
		panic(cannotHold(err))
	}
	return dst
}

// Decode reads a key that Encode wrote. No other bytes may follow it.
func (c *Codec[T]) Decode(b []byte) (T, error) {
	var t T
	err := c.layout.decodeKey(b, &t)
	return t, err
}

// Encode appends the row of t. Only a value that its column can't hold is an error: a time out of range; within
// JSON a NaN, a string that isn't UTF-8, or a value that its own methods cannot read back.
func (r *Row[T]) Encode(dst []byte, t T) ([]byte, error) {
	if r.layout.json {
		// Encoding JSON needs reflection, which moves its argument to the heap; other types stay off it.
		moved := t
		return r.layout.appendJSONRow(dst, &moved)
	}
	return r.layout.appendRow(dst, r.typed.In(&t))
}

// Append is like Encode, but panics with a *batch.Error instead of returning an error. It is for callers that cannot
// attribute the error to a record.
func (r *Row[T]) Append(dst []byte, t T) []byte {
	dst, err := r.Encode(dst, t)
	if err != nil {
		panic(cannotHold(err))
	}
	return dst
}

func cannotHold(err error) *batch.Error {
	return batch.NewError(batch.Permanent, batch.CodeBadRecord, "encode", err, "filter such values out before they are grouped or kept")
}

// Decode reads a row that Encode wrote. No other bytes may follow it.
func (r *Row[T]) Decode(b []byte) (T, error) {
	var t T
	err := r.DecodeInto(b, &t)
	return t, err
}

// DecodeInto is Decode into *t, which must be zero.
func (r *Row[T]) DecodeInto(b []byte, t *T) error {
	return r.layout.decodeRow(b, t, r.typed.In(t))
}

// Columns describes the encoded columns.
func (c *Codec[T]) Columns() []state.Column { return c.layout.Columns() }

// Columns describes the encoded columns.
func (r *Row[T]) Columns() []state.Column { return r.layout.Columns() }

// Any returns the same codec without its type argument.
func (r *Row[T]) Any() *AnyRow { return &AnyRow{*r.layout} }

// in returns the field within the whole value.
func (f *field) in(v reflect.Value) reflect.Value {
	for _, i := range f.index {
		v = v.Field(i)
	}
	return v
}

// time reads a time. The zero time is null in a field that has no null of its own.
func (f *field) time(s mem.Scalar) (Value, error) {
	t := s.Time()
	if f.null == never && t.IsZero() {
		return Value{}, nil
	}
	v, err := FromTime(t)
	if err != nil {
		return v, fmt.Errorf("column %s: %w", f.name, err)
	}
	return v, nil
}

func (l *layout) appendKey(dst []byte, fields mem.Fields) ([]byte, error) {
	for i := range fields.Len() {
		s := fields.Unwrapped(i)
		if s.IsNull() {
			dst = AppendKeyNull(dst)
			continue
		}
		if s.Kind() == mem.String { // the most common kind by far, so it bypasses the switch
			dst = AppendKeyString(dst, s.Text())
			continue
		}
		switch s.Kind() {
		case mem.Bool:
			dst = AppendKeyBool(dst, s.Bool())
		case mem.Float32, mem.Float64:
			dst = AppendKeyFloat(dst, s.Float())
		case mem.ByteSlice, mem.ByteArray:
			dst = AppendKeyBytes(dst, s.Bytes())
		case mem.Time:
			v, err := l.fields[i].time(s)
			if err != nil {
				return dst, err
			}
			dst = AppendKey(dst, v)
		case mem.Decimal:
			dst = AppendKeyDecimal(dst, s.Decimal())
		case kindJSON:
			panic("value: JSON in a key")
		case mem.Uint8, mem.Uint16, mem.Uint32, mem.Uint64:
			dst = AppendKeyUint(dst, s.Uint())
		case mem.Int8, mem.Int16, mem.Int32, mem.Int64:
			dst = AppendKeyInt(dst, s.Int())
		case mem.String: // handled above
		}
	}
	return dst, nil
}

func (l *layout) appendRow(dst []byte, fields mem.Fields) (_ []byte, err error) {
	for i := 0; err == nil; i++ {
		dst, i = appendPlainFields(dst, fields, i)
		if i == len(l.fields) {
			break
		}
		dst, err = l.fields[i].appendCell(dst, fields.Unwrapped(i))
	}
	return dst, err
}

// appendJSONRow is appendRow for any row. It takes a pointer to the variable.
func (l *layout) appendJSONRow(dst []byte, pointer any) (_ []byte, err error) {
	whole := reflect.ValueOf(pointer).Elem()
	fields := l.memory.In(whole)
	for i := 0; i < len(l.fields) && err == nil; i++ {
		if f := &l.fields[i]; f.kind == kindJSON {
			dst, err = l.appendJSON(dst, f, f.in(whole))
		} else {
			dst, err = f.appendCell(dst, fields.Unwrapped(i))
		}
	}
	return dst, err
}

// replaced reports whether encoding/json has replaced invalid UTF-8 with U+FFFD in text. It writes such a replacement
// as an escape, whereas it copies a U+FFFD from its input unescaped.
func replaced(text []byte) bool {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 || i+1 == len(text) {
			return false
		}
		if bytes.HasPrefix(text[i+1:], []byte("ufffd")) {
			return true
		}
		text = text[i+2:]
	}
}

func (f *field) appendCell(dst []byte, s mem.Scalar) ([]byte, error) {
	if s.IsNull() {
		return AppendBinary(dst, NullValue()), nil
	}
	switch s.Kind() {
	case mem.String:
		return AppendBinaryString(dst, mem.Bytes(s.Text())), nil
	case mem.Bool:
		return AppendBinary(dst, BoolOf(s.Bool())), nil
	case mem.Float32, mem.Float64:
		return AppendBinary(dst, FloatOf(s.Float())), nil
	case mem.ByteSlice, mem.ByteArray:
		return AppendBinary(dst, BytesOf(s.Bytes())), nil
	case mem.Time:
		v, err := f.time(s)
		if err != nil {
			return dst, err
		}
		return AppendBinary(dst, v), nil
	case mem.Decimal:
		return AppendBinaryDecimal(dst, s.Decimal()), nil
	case kindJSON:
		panic("value: a JSON column without JSON")
	case mem.Uint8, mem.Uint16, mem.Uint32, mem.Uint64:
		u := s.Uint()
		if u > math.MaxInt64 {
			return AppendBinary(dst, UintOf(u)), nil
		}
		return AppendBinary(dst, IntOf(int64(u))), nil
	case mem.Int8, mem.Int16, mem.Int32, mem.Int64:
		return AppendBinaryInt(dst, s.Int()), nil
	}
	panic("value: a column of an unknown kind")
}

// decodeKey stores the values of a key in the fields of a variable.
func (l *layout) decodeKey(b []byte, pointer any) (err error) {
	whole := reflect.ValueOf(pointer).Elem()
	for i := range l.fields {
		f := &l.fields[i]
		var v Value
		if v, b, err = DecodeKey(b); err == nil {
			err = f.store(f.in(whole), v)
		}
		if err != nil {
			return fmt.Errorf("column %s: %w", f.name, err)
		}
	}
	return l.checkEnd(b)
}

// decodeRow is decodeKey for the binary encoding. It takes a pointer to the variable, and that variable's fields.
func (l *layout) decodeRow(b []byte, pointer any, fields mem.Fields) (err error) {
	for i := 0; ; i++ {
		b, i = decodePlainFields(b, fields, i)
		if i == len(l.fields) {
			return l.checkEnd(b)
		}
		f := &l.fields[i]
		if b, err = f.decodeCell(b, f.in(reflect.ValueOf(pointer).Elem())); err != nil {
			return fmt.Errorf("column %s: %w", f.name, err)
		}
	}
}

func (l *layout) checkEnd(rest []byte) error {
	if len(rest) > 0 {
		return corrupt("%d bytes after the last column of %s", len(rest), l.typ)
	}
	return nil
}

// decodeCell stores the first value of b in the field's variable, and returns what follows that value. It stores the
// most common kinds without building a Value.
func (f *field) decodeCell(b []byte, target reflect.Value) ([]byte, error) {
	if len(b) > 0 && f.null == never {
		switch tag := b[0]; {
		case tag == binInt && f.kind == mem.Int64:
			i, rest, err := readVarint(b[1:])
			target.SetInt(i)
			return rest, err
		case tag == binString && f.kind == mem.String:
			text, rest, err := readBytes(b[1:])
			target.SetString(string(text))
			return rest, err
		case (tag == binFalse || tag == binTrue) && f.kind == mem.Bool:
			target.SetBool(tag == binTrue)
			return b[1:], nil
		}
	}
	v, rest, err := DecodeBinary(b)
	if err != nil {
		return nil, err
	}
	return rest, f.store(target, v)
}

var errKind = errors.New("another type is stored here")

// store writes v to target, which is the field's variable and must hold the zero value.
func (f *field) store(target reflect.Value, v Value) error {
	if v.IsNull() {
		if f.null != never || f.kind == mem.Time || f.kind == kindJSON {
			return nil
		}
		return fmt.Errorf("%w: null, not %s", errKind, f.typ)
	}
	switch f.null {
	case pointer:
		target.Set(reflect.New(f.typ))
		target = target.Elem()
	case pair:
		target.Field(pairValid).SetBool(true)
		target = target.Field(pairV)
	}
	ok := false
	switch f.kind {
	case mem.Bool:
		if ok = v.kind == Bool; ok {
			target.SetBool(v.Bool())
		}
	case mem.Float32, mem.Float64:
		if ok = v.kind == Float; ok {
			target.SetFloat(v.Float())
		}
	case mem.String:
		if ok = v.kind == String && !v.raw; ok {
			target.SetString(v.Str())
		}
	case mem.ByteSlice:
		if ok = v.kind == Bytes; ok {
			target.SetBytes(v.Bytes())
		}
	case mem.ByteArray:
		if ok = v.kind == Bytes && len(v.Bytes()) == target.Len(); ok {
			copy(target.Bytes(), v.Bytes())
		}
	case mem.Time:
		if ok = v.kind == Time; ok {
			mem.ScalarOf(target).SetTime(v.Time())
		}
	case mem.Decimal:
		if ok = v.kind == Decimal && !v.raw; ok {
			mem.ScalarOf(target).SetDecimal(v.Decimal())
		}
	case kindJSON:
		return f.storeJSON(target, v)
	case mem.Int8, mem.Int16, mem.Int32, mem.Int64, mem.Uint8, mem.Uint16, mem.Uint32, mem.Uint64:
		ok = f.storeInteger(target, v)
	}
	switch {
	case ok:
		return nil
	case v.IsInteger() && column(f.kind) == "int":
		return fmt.Errorf("%s doesn't fit %s", v, f.typ)
	}
	return fmt.Errorf("%w: %s, not %s", errKind, v.kind, f.typ)
}

// storeInteger sets an integer field. It returns false if v is not an integer or does not fit.
func (f *field) storeInteger(target reflect.Value, v Value) bool {
	if !v.IsInteger() {
		return false
	}
	if f.kind.Unsigned() {
		var u uint64
		if v.kind == Int {
			if v.Int() < 0 {
				return false
			}
			u = uint64(v.Int())
		} else {
			i, ok := v.Decimal().BigInt()
			if !ok || !i.IsUint64() {
				return false
			}
			u = i.Uint64()
		}
		if target.OverflowUint(u) {
			return false
		}
		target.SetUint(u)
		return true
	}
	if v.kind != Int || target.OverflowInt(v.Int()) {
		return false
	}
	target.SetInt(v.Int())
	return true
}
