package gotype

import (
	"errors"
	"reflect"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/shape"
	"github.com/tridentd/tridentd/internal/base/value"
)

// Encode returns the encoding of the value that a pointer refers to.
func (t *Type) Encode(from any) ([]byte, error) { return t.encode(nil, from) }

// Decode returns a pointer to the value of b, which has the shape stored. The edit from that shape to the type's own
// must not have the effect shape.NeedsFunction.
func (t *Type) Decode(stored *shape.Shape, b []byte) (any, error) {
	r := &transcoder{to: t, rest: b}
	was, is := shape.Root(stored), shape.Root(t.Shape)
	if t.Encoding == Row {
		b = r.fields(nil, was, is)
	} else {
		b = r.value(nil, was, is)
	}
	if len(r.rest) > 0 {
		r.fail(errOtherShape)
	}
	if r.err != nil {
		return nil, r.err
	}
	into := reflect.New(t.Go).Interface()
	return into, t.decode(b, into)
}

var errOtherShape = errors.New("a stored value does not have the shape that the store has recorded")

// transcoder turns the bytes of one shape into bytes that the codec of another can decode. Each method reads from rest
// and appends to dst.
type transcoder struct {
	to   *Type
	rest []byte
	err  error // the first one
}

func (r *transcoder) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

func (r *transcoder) value(dst []byte, was, is *shape.Node) []byte {
	switch {
	case r.err != nil:
		return dst
	case is.Kind == shape.Nullable && was.Kind != shape.Nullable:
		return r.value(dst, was, is.Element())
	case is.Kind == shape.Boxed && was.Kind != shape.Boxed:
		return r.value(value.AppendListHeader(dst, 1), was, is.Element())
	}
	n, null, elements, err := value.CutListHeader(r.rest)
	switch {
	case null:
	case was.Kind == shape.Nullable:
		return r.value(dst, was.Element(), is.Element())
	case was.Kind == shape.Struct, was.Elem != nil && was.Kind != shape.JSON:
		r.fail(err)
		r.rest = elements
		return r.list(dst, n, was, is)
	}
	return r.scalar(dst, was, is)
}

// list converts the n elements of a list whose header has been read.
func (r *transcoder) list(dst []byte, n int, was, is *shape.Node) []byte {
	if was.Kind == shape.Struct {
		if n != len(was.Fields) {
			r.fail(errOtherShape)
		}
		return r.fields(value.AppendListHeader(dst, len(is.Fields)), was, is)
	}
	dst = value.AppendListHeader(dst, n)
	for i := range n {
		if was.Kind == shape.Map && i%2 == 0 {
			dst = r.value(dst, was.Enter(was.Key), is.Enter(is.Key))
		} else {
			dst = r.value(dst, was.Element(), is.Element())
		}
	}
	return dst
}

func (r *transcoder) fields(dst []byte, was, is *shape.Node) []byte {
	origins := shape.Origins(was.Shape, is.Shape)
	converted := make([][]byte, len(is.Fields))
	for origin := range was.Fields {
		if i := slices.Index(origins, origin); i >= 0 {
			converted[i] = r.value(nil, was.Field(origin), is.Field(i))
		} else {
			r.value(nil, was.Field(origin), was.Field(origin)) // skips a dropped field
		}
	}
	for i, origin := range origins {
		if origin < 0 {
			dst = r.zero(dst, &is.Fields[i])
		} else {
			dst = append(dst, converted[i]...)
		}
	}
	return dst
}

// zero appends the zero value of a new field.
func (r *transcoder) zero(dst []byte, f *shape.Field) []byte {
	if r.to.Encoding == Row {
		switch f.Kind {
		case shape.Nullable, shape.JSON, shape.Protobuf:
			return value.AppendBinary(dst, value.NullValue())
		case shape.Bytes:
			return value.AppendBinary(dst, value.BytesOf(nil))
		default: // a Wire encodes it as a Row does
		}
	}
	t := r.to.fields[f]
	codec, err := value.AnyWireOf(t)
	if err == nil {
		dst, err = codec.Append(dst, reflect.New(t).Interface())
	}
	r.fail(err)
	return dst
}

func (r *transcoder) scalar(dst []byte, was, is *shape.Node) []byte {
	v, rest, err := value.ViewBinary(r.rest)
	r.rest = rest
	r.fail(r.to.checkMarshalers(v, was, is))
	switch {
	case err != nil:
	case is.Kind == shape.Float && v.Kind() == value.Int:
		v = value.FloatOf(float64(v.Int()))
	case is.Kind == shape.Decimal && v.Kind() == value.Int:
		v = value.DecimalOf(decimal.FromInt(v.Int()))
	case is.Kind == shape.Decimal && v.IsInteger():
		v = value.DecimalOf(v.Decimal())
	case was.Kind == shape.JSON && contains(was.Shape, hasDropped):
		v, err = objectEdit(deleteDropped).column(v, value.NullValue(), was)
	}
	r.fail(err)
	return value.AppendBinary(dst, v)
}
