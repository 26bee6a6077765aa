package codec

import (
	"context"
	"encoding"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/value"
)

// Encode appends the encoding of v to dst. The result depends only on v, and nil stands for null.
type Encode[T any] func(dst []byte, v T) ([]byte, error)

// Encoder describes how values of T become records with a schema. Package connect/schema has encoders for Avro and
// Protobuf.
type Encoder[T any] interface {
	// Describe returns the format and the schema in one line. Encoders with equal descriptions give equal bytes.
	Describe() string
	// Writer returns the encoding function for a topic's values, and their Head, which may be nil. It does no I/O.
	Writer(topic string) (Encode[T], Head, error)
}

// Head supplies the prefix of each non-null value, which is its schema's ID. A sink requests it when the sink is
// claimed.
type Head interface {
	Head(ctx context.Context) ([]byte, error)
}

// EncodeJSON returns a function that writes the format that [JSON] reads, so that a value survives the round trip.
// Struct fields are written in order and map keys sorted. NaN and infinities are errors. Fields tagged json:"-" are
// omitted; [EncodeStdJSON] follows the other json tags too.
func EncodeJSON[T any]() (Encode[T], error) {
	c := newWritingCompiler()
	c.omitHidden = true
	return encodeWith[T](c)
}

// EncodeRow is like [EncodeJSON], but ignores json tags altogether. It is for targets that convert the JSON to columns.
func EncodeRow[T any]() (Encode[T], error) { return encodeWith[T](newWritingCompiler()) }

func encodeWith[T any](c *compiler) (Encode[T], error) {
	e := &encoder{compiler: c, made: map[reflect.Type]*appender{}}
	t := reflect.TypeFor[T]()
	a, err := e.of(t, t.String())
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v T) ([]byte, error) { return a.f(dst, reflect.ValueOf(&v).Elem()) }, nil
}

// Field is a struct field as EncodeRow writes it. For a Null[X], Type is X.
type Field struct {
	Name string
	Type reflect.Type
	// Index is the field's path for reflect.Value.FieldByIndex.
	Index []int
}

// Fields lists the fields that [EncodeRow] writes for the struct T, in order. Any other type is an error.
func Fields[T any]() ([]Field, error) {
	t := reflect.TypeFor[T]()
	if t.Kind() != reflect.Struct || t == timeType || isNull(t) || reflect.PointerTo(t).Implements(textMarshalerType) || reflect.PointerTo(t).Implements(jsonMarshalerType) {
		return nil, fmt.Errorf("%s is not a struct with fields", t)
	}
	s := &structure{}
	if err := newWritingCompiler().collect(s, t, nil, t.String()); err != nil {
		return nil, err
	}
	fields := make([]Field, len(s.fields))
	for i := range fields {
		of := t.FieldByIndex(s.fields[i].path).Type
		if isNull(of) {
			of = of.Field(0).Type
		}
		fields[i] = Field{s.names[i], of, s.fields[i].path}
	}
	return fields, nil
}

// appender writes values of one Go type. It is shared by goroutines.
type appender struct {
	f func(dst []byte, v reflect.Value) ([]byte, error)
}

type encoder struct {
	compiler *compiler
	made     map[reflect.Type]*appender // types may contain themselves
}

var (
	textMarshalerType = reflect.TypeFor[encoding.TextMarshaler]()
	jsonMarshalerType = reflect.TypeFor[json.Marshaler]()
)

func appendText(dst []byte, s string) []byte { return value.AppendJSON(dst, value.StringOf(s)) }

func (e *encoder) of(t reflect.Type, path string) (*appender, error) {
	if a, ok := e.made[t]; ok {
		return a, nil
	}
	a := &appender{}
	e.made[t] = a
	var err error
	switch {
	case t == timeType:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			return appendText(dst, v.Interface().(time.Time).UTC().Format(time.RFC3339Nano)), nil
		}
	case t == durationType:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			return appendText(dst, time.Duration(v.Int()).String()), nil
		}
	case isNull(t):
		var of *appender
		if of, err = e.of(t.Field(0).Type, path); err == nil {
			a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
				if !v.Field(1).Bool() {
					return append(dst, "null"...), nil
				}
				return of.f(dst, v.Field(0))
			}
		}
	case t.Implements(textMarshalerType) || reflect.PointerTo(t).Implements(textMarshalerType):
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			b, err := v.Addr().Interface().(encoding.TextMarshaler).MarshalText()
			return appendText(dst, string(b)), err
		}
	case t.Implements(jsonMarshalerType) || reflect.PointerTo(t).Implements(jsonMarshalerType):
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			b, err := json.Marshal(v.Addr().Interface())
			return append(dst, b...), err
		}
	default:
		err = e.ofKind(a, t, path)
	}
	if err != nil {
		return nil, err
	}
	return a, nil
}

func (e *encoder) ofKind(a *appender, t reflect.Type, path string) error {
	switch t.Kind() {
	case reflect.String:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) { return appendText(dst, v.String()), nil }
	case reflect.Bool:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			return value.AppendJSON(dst, value.BoolOf(v.Bool())), nil
		}
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			return value.AppendJSON(dst, value.IntOf(v.Int())), nil
		}
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			return value.AppendJSON(dst, value.UintOf(v.Uint())), nil
		}
	case reflect.Float32, reflect.Float64:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			b, err := json.Marshal(v.Interface())
			return append(dst, b...), err
		}
	case reflect.Struct:
		return e.ofStruct(a, t, path)
	case reflect.Slice, reflect.Array:
		if t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8 {
			a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
				return append(base64.StdEncoding.AppendEncode(append(dst, '"'), v.Bytes()), '"'), nil
			}
			return nil
		}
		return e.ofList(a, t, path)
	case reflect.Map:
		return e.ofMap(a, t, path)
	case reflect.Interface:
		a.f = func(dst []byte, v reflect.Value) ([]byte, error) {
			b, err := json.Marshal(v.Interface()) // json.Marshal sorts the keys of maps
			return append(dst, b...), err
		}
	default:
		return fmt.Errorf("%s: values of type %s can't be written as JSON", path, t)
	}
	return nil
}

func (e *encoder) ofStruct(a *appender, t reflect.Type, path string) error {
	s := &structure{}
	if err := e.compiler.collect(s, t, nil, path); err != nil {
		return err
	}
	if len(s.fields) == 0 && !s.omits {
		return fmt.Errorf("%s: %s has no exported field", path, t)
	}
	fields := make([]*appender, len(s.fields))
	names := make([]string, len(s.fields))
	for i := range s.fields {
		of, err := e.of(t.FieldByIndex(s.fields[i].path).Type, path+"."+s.names[i])
		if err != nil {
			return err
		}
		fields[i], names[i] = of, string(appendText(nil, s.names[i]))+":"
	}
	a.f = func(dst []byte, v reflect.Value) (_ []byte, err error) {
		dst = append(dst, '{')
		for i := range s.fields {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(dst, names[i]...)
			if dst, err = fields[i].f(dst, s.fields[i].in(v)); err != nil {
				return dst, fmt.Errorf("field %s: %w", s.names[i], err)
			}
		}
		return append(dst, '}'), nil
	}
	return nil
}

func (e *encoder) ofList(a *appender, t reflect.Type, path string) error {
	of, err := e.of(t.Elem(), path+"[]")
	if err != nil {
		return err
	}
	a.f = func(dst []byte, v reflect.Value) (_ []byte, err error) {
		dst = append(dst, '[')
		for i := range v.Len() {
			if i > 0 {
				dst = append(dst, ',')
			}
			if dst, err = of.f(dst, v.Index(i)); err != nil {
				return dst, fmt.Errorf("element %d: %w", i, err)
			}
		}
		return append(dst, ']'), nil
	}
	return nil
}

func (e *encoder) ofMap(a *appender, t reflect.Type, path string) error {
	if t.Key().Kind() != reflect.String {
		return fmt.Errorf("%s: the keys of %s are not strings", path, t)
	}
	of, err := e.of(t.Elem(), path+"[]")
	if err != nil {
		return err
	}
	a.f = func(dst []byte, v reflect.Value) (_ []byte, err error) {
		keys := v.MapKeys() // order: sorted next
		slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
		dst = append(dst, '{')
		elem := reflect.New(t.Elem()).Elem() // appenders need an addressable value, and map elements are not
		for i, k := range keys {
			if i > 0 {
				dst = append(dst, ',')
			}
			dst = append(appendText(dst, k.String()), ':')
			elem.Set(v.MapIndex(k))
			if dst, err = of.f(dst, elem); err != nil {
				return dst, fmt.Errorf("key %q: %w", k.String(), err)
			}
		}
		return append(dst, '}'), nil
	}
	return nil
}

// EncodeText returns a function that writes a scalar as text: a string or bytes unchanged, numbers and booleans
// formatted, times in RFC 3339, and the result of MarshalText for a type that has it. It returns nil for a null or a
// nil []byte.
func EncodeText[T any]() (Encode[T], error) {
	t := reflect.TypeFor[T]()
	one := t
	if isNull(t) {
		one = t.Field(0).Type
	}
	text := one.Implements(textMarshalerType) || reflect.PointerTo(one).Implements(textMarshalerType)
	isBytes := one.Kind() == reflect.Slice && one.Elem().Kind() == reflect.Uint8 && !text
	switch one.Kind() {
	case reflect.Struct, reflect.Slice, reflect.Array, reflect.Map, reflect.Interface, reflect.Pointer, reflect.Func, reflect.Chan, reflect.Complex64, reflect.Complex128:
		if one != timeType && !text && !isBytes {
			return nil, fmt.Errorf("%s is not a scalar", t)
		}
	}
	e := &encoder{compiler: newWritingCompiler(), made: map[reflect.Type]*appender{}}
	a, err := e.of(one, t.String())
	if err != nil {
		return nil, err
	}
	return func(dst []byte, v T) ([]byte, error) {
		x := reflect.ValueOf(&v).Elem()
		if isNull(t) {
			if !x.Field(1).Bool() {
				return nil, nil
			}
			x = x.Field(0)
		}
		switch {
		case isBytes:
			if x.IsNil() {
				return nil, nil
			}
			return append(dst, x.Bytes()...), nil
		case one.Kind() == reflect.String && !text:
			return append(dst, x.String()...), nil
		}
		b, err := a.f(nil, x)
		if err != nil || b[0] != '"' {
			return append(dst, b...), err
		}
		var s string
		if err := json.Unmarshal(b, &s); err != nil {
			return dst, err
		}
		return append(dst, s...), nil
	}, nil
}
