package value

import (
	"encoding"
	"encoding/json"
	"fmt"
	"reflect"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// wireMethods are the methods by which a Wire encodes a type whose parts it cannot encode.
type wireMethods struct {
	methodPair
	wrap func([]byte) Value
}

// wireMethodsOf returns nil if t has no matching pair of methods.
func wireMethodsOf(t reflect.Type) *wireMethods {
	m := &wireMethods{}
	switch {
	case has[encoding.BinaryMarshaler](t) && has[encoding.BinaryUnmarshaler](t):
		m.methodPair = pairOf(encoding.BinaryMarshaler.MarshalBinary, encoding.BinaryUnmarshaler.UnmarshalBinary)
		m.origin = methodLookup(marshalBinary).origin(t)
		m.wrap = BytesOf
	case has[encoding.TextMarshaler](t) && has[encoding.TextUnmarshaler](t):
		m.methodPair = pairOf(encoding.TextMarshaler.MarshalText, encoding.TextUnmarshaler.UnmarshalText)
		m.origin = byText.lookup().origin(t)
		m.wrap = func(b []byte) Value { return StringOf(mem.Text(b)) }
	case has[json.Marshaler](t) && has[json.Unmarshaler](t):
		m.methodPair = pairOf(json.Marshal, func(v any, b []byte) error { return json.Unmarshal(b, v) })
		m.origin = byJSON.lookup().origin(t)
		m.wrap = func(b []byte) Value { return JSONOf(mem.Text(b)) }
		m.samples = jsonSamples
	default:
		return nil
	}
	return m
}

func pairOf[M, U any](marshal func(M) ([]byte, error), unmarshal func(U, []byte) error) methodPair {
	return methodPair{
		samples: textSamples,
		write: func(v reflect.Value) (_ []byte, err error) {
			defer recoverMethod(&err)
			return marshal(v.Addr().Interface().(M))
		},
		read: func(b []byte, target reflect.Value) (err error) {
			defer recoverMethod(&err)
			return unmarshal(target.Addr().Interface().(U), b)
		},
	}
}

// marshaled sets up w to use the methods of t.
func (w *wire) marshaled(t reflect.Type, methods *wireMethods, exact bool) {
	w.marshals = true
	w.enc = func(dst []byte, v reflect.Value, _ int) ([]byte, error) {
		v = mem.Unlocked(v) // it may be embedded
		b, err := methods.write(v)
		if err != nil {
			return dst, fmt.Errorf("%s: %w", t, err)
		}
		if err := methods.check(v, b, exact); err != nil {
			return dst, within("", err)
		}
		return AppendBinary(dst, methods.wrap(b)), nil
	}
	w.dec = func(b []byte, v reflect.Value) ([]byte, error) {
		s, rest, err := DecodeBinary(b)
		if err != nil {
			return nil, err
		}
		if s.kind != Bytes && s.kind != String {
			return nil, corrupt("%s where a %s is due", s.kind, t)
		}
		if err := methods.read(s.ref.Bytes(), mem.Unlocked(v)); err != nil {
			return nil, fmt.Errorf("%s: %w", t, err)
		}
		return rest, nil
	}
}
