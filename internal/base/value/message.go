package value

import (
	"fmt"
	"reflect"
)

// A generated Protobuf message is stored as one value of kind Bytes. See package protostore.

// isMessage reports whether t is a generated Protobuf message, or a pointer to one.
func isMessage(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return IsProtoMessage(t)
}

// appendMessage appends an addressable message, or the message that a pointer refers to. A nil pointer is null.
func appendMessage(dst []byte, v reflect.Value) ([]byte, error) {
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return append(dst, binNull), nil
	}
	b, err := MarshalProto(v.Addr().Interface())
	if err != nil {
		return dst, err
	}
	return AppendBinary(dst, BytesOf(b)), nil
}

// storeMessage decodes v into a message, or into a new one if target is a pointer.
func storeMessage(target reflect.Value, v Value) error {
	if v.kind != Bytes {
		return fmt.Errorf("%w: %s, not %s", errKind, v.kind, target.Type())
	}
	if target.Kind() == reflect.Pointer {
		target.Set(reflect.New(target.Type().Elem()))
		target = target.Elem()
	}
	if err := UnmarshalProto(v.Bytes(), target.Addr().Interface()); err != nil {
		return fmt.Errorf("%w: %s: %w", ErrCorrupt, target.Type(), err)
	}
	return nil
}

// protobuf sets up w for a message.
func (w *wire) protobuf() {
	w.message = true
	w.enc = func(dst []byte, v reflect.Value, _ int) ([]byte, error) { return appendMessage(dst, v) }
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		s, rest, err := ViewBinary(b)
		if err != nil {
			return nil, err
		}
		return rest, storeMessage(v, s)
	}
}

// HasMarshaler reports whether t has methods with which a Wire can encode it. They take precedence over the canonical
// form of the messages within t.
func HasMarshaler(t reflect.Type) bool { return wireMethodsOf(t) != nil }
