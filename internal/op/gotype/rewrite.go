package gotype

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"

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
		i := slices.Index(origins, origin)
		converted[i] = r.value(nil, was.Field(origin), is.Field(i))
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
	switch {
	case err != nil:
	case is.Kind == shape.Float && v.Kind() == value.Int:
		v = value.FloatOf(float64(v.Int()))
	case is.Kind == shape.Decimal && v.Kind() == value.Int:
		v = value.DecimalOf(decimal.FromInt(v.Int()))
	case is.Kind == shape.Decimal && v.IsInteger():
		v = value.DecimalOf(v.Decimal())
	case was.Kind == shape.JSON && !v.IsNull() && hasRemoved(was.Shape):
		var text []byte
		text, err = withoutRemoved(value.AppendJSON(nil, v), was.Element())
		v = value.JSONOf(string(text))
	}
	r.fail(err)
	return value.AppendBinary(dst, v)
}

func hasRemoved(s *shape.Shape) bool {
	inField := func(f shape.Field) bool { return hasRemoved(&f.Shape) }
	return s != nil && (len(s.Removed) > 0 || hasRemoved(s.Elem) || slices.ContainsFunc(s.Fields, inField))
}

// withoutRemoved deletes the values of removed fields from a JSON text.
func withoutRemoved(text []byte, n *shape.Node) (_ []byte, err error) {
	var parts any
	switch n.Kind {
	case shape.Nullable:
		return withoutRemoved(text, n.Element())
	case shape.Slice, shape.Array:
		parts, err = keptElements(text, n)
	case shape.Map, shape.Object:
		parts, err = keptMembers(text, n)
	default:
		return text, nil
	}
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false) // an opaque value keeps its text
	err = e.Encode(parts)
	return []byte(b.String()), err
}

func keptElements(text []byte, n *shape.Node) (elements []json.RawMessage, err error) {
	err = json.Unmarshal(text, &elements)
	for i := 0; i < len(elements) && err == nil; i++ {
		elements[i], err = withoutRemoved(elements[i], n.Element())
	}
	return elements, err
}

func keptMembers(text []byte, n *shape.Node) (members map[string]json.RawMessage, err error) {
	if err := json.Unmarshal(text, &members); err != nil {
		return nil, err
	}
	for name, member := range members { // order: the result is a map
		matches := func(other string) bool { return strings.EqualFold(other, name) }
		field := slices.IndexFunc(n.Fields, func(f shape.Field) bool { return f.Name == name })
		if field < 0 && !slices.ContainsFunc(n.Removed, matches) {
			field = slices.IndexFunc(n.Fields, func(f shape.Field) bool { return matches(f.Name) })
		}
		switch {
		case n.Kind == shape.Map:
			members[name], err = withoutRemoved(member, n.Element())
		case field >= 0:
			members[name], err = withoutRemoved(member, n.Field(field))
		case slices.ContainsFunc(n.Removed, matches):
			delete(members, name)
		}
		if err != nil {
			return nil, fmt.Errorf("field %s: %w", name, err)
		}
	}
	return members, nil
}
