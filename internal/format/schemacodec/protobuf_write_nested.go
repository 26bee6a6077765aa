package schemacodec

import (
	"cmp"
	"fmt"
	"math/big"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/value"
)

// members returns the shapes of the fields of a message or a map entry, by number. It builds them on first use, because
// a message may contain itself.
func (s *protoShape) members() []*protoShape {
	if s.fields == nil {
		all := s.desc.Message().Fields()
		for i := range all.Len() {
			s.fields = append(s.fields, shapeOf(all.Get(i)))
		}
		slices.SortFunc(s.fields, func(a, b *protoShape) int { return cmp.Compare(a.desc.Number(), b.desc.Number()) })
	}
	return s.fields
}

// beginMessage follows the tag of a message or a group. The content starts at the index at.
func (s *protoShape) beginMessage(dst []byte) (_ []byte, at int) {
	if s.kind != protoreflect.GroupKind {
		dst = append(dst, 0) // for the length
	}
	return dst, len(dst)
}

// endMessage writes the length of a message, or the end tag of a group.
func (s *protoShape) endMessage(dst []byte, at int) []byte {
	if s.kind == protoreflect.GroupKind {
		return protowire.AppendTag(dst, s.desc.Number(), protowire.EndGroupType)
	}
	return endProto(dst, at)
}

// appendProtoMessage appends a value as a message or a group, without its tag.
func appendProtoMessage(dst []byte, s *protoShape, v value.Value) (_ []byte, err error) {
	dst, at := s.beginMessage(dst)
	switch fields := s.members(); {
	case s.known == knownTime && v.Instant().IsInfinite():
		err = errNotFinite(v, "a Timestamp")
	case s.known == knownTime && value.InMargin(v.Instant()):
		err = fmt.Errorf("a Timestamp cannot hold %s: %w", v, value.ErrTimeRange)
	case s.known == knownDecimal && v.Kind() == value.Decimal && v.Decimal().IsNaN():
		err = errNotFinite(v, "a Decimal")
	case s.known == knownTime:
		t := v.Time()
		dst, err = appendProtoFields(dst, fields, value.IntOf(t.Unix()), value.IntOf(int64(t.Nanosecond())))
	case s.known == knownDuration:
		dst, err = appendProtoFields(dst, fields, value.IntOf(v.Int()/1e9), value.IntOf(v.Int()%1e9))
	case s.known == knownWrapper, s.known == knownStruct, s.known == knownList:
		dst, err = appendProtoFields(dst, fields, v)
	case s.known == knownValue:
		dst, err = appendDynamic(dst, fields, v)
	case s.known == knownDecimal && v.Kind() != value.Object:
		d := decimalOf(v)
		scale := max(-int64(d.Exponent()), 0)
		n := new(big.Int).Exp(big.NewInt(10), big.NewInt(scale+int64(d.Exponent())), nil)
		dst, err = appendProtoFields(dst, fields,
			value.BytesOf(bigTwos(n.Mul(n, d.Coefficient()))), value.IntOf(0), value.IntOf(scale))
	default:
		dst, err = appendProtoObject(dst, s, v)
	}
	if err != nil {
		return dst, err
	}
	return s.endMessage(dst, at), nil
}

// appendProtoFields appends values as the first fields of a message.
func appendProtoFields(dst []byte, fields []*protoShape, values ...value.Value) (_ []byte, err error) {
	for i := 0; i < len(values) && err == nil; i++ {
		dst, err = appendProtoField(dst, fields[i], values[i])
	}
	return dst, err
}

// appendDynamic appends the field of a google.protobuf.Value that holds v. Kinds that JSON lacks become strings.
func appendDynamic(dst []byte, fields []*protoShape, v value.Value) ([]byte, error) {
	const null, number, text, boolean, object, list = 0, 1, 2, 3, 4, 5
	switch v.Kind() {
	case value.Null:
		return appendProtoField(dst, fields[null], value.StringOf("NULL_VALUE"))
	case value.Int, value.Float:
		return appendProtoField(dst, fields[number], v)
	case value.Bool:
		return appendProtoField(dst, fields[boolean], v)
	case value.Object:
		return appendProtoField(dst, fields[object], v)
	case value.List:
		return appendProtoField(dst, fields[list], v)
	default:
		return appendProtoField(dst, fields[text], value.StringOf(v.String()))
	}
}

// appendProtoObject appends the members of an object as the fields of a message.
func appendProtoObject(dst []byte, s *protoShape, v value.Value) (_ []byte, err error) {
	message := s.desc.Message()
	for name := range v.Members() {
		if message.Fields().ByName(protoreflect.Name(name)) == nil {
			return dst, fmt.Errorf("message %s has no field %.40q", message.FullName(), name)
		}
	}
	var chosen []protoreflect.OneofDescriptor
	for _, f := range s.members() {
		member, ok := v.Member(string(f.desc.Name()))
		if !ok && f.desc.Cardinality() != protoreflect.Required {
			continue
		}
		if o := f.desc.ContainingOneof(); o != nil && !o.IsSynthetic() && !member.IsNull() {
			if slices.Contains(chosen, o) {
				return dst, fmt.Errorf("several fields of the oneof %s have a value", o.Name())
			}
			chosen = append(chosen, o)
		}
		if dst, err = appendProtoField(dst, f, member); err != nil {
			return dst, fmt.Errorf("field %s: %w", f.desc.Name(), err)
		}
	}
	return dst, nil
}

// appendProtoMap appends the members of an object as the entries of a map field.
func appendProtoMap(dst []byte, s *protoShape, v value.Value) ([]byte, error) {
	if v.Kind() != value.Object {
		return dst, mismatch(article(v), "a map")
	}
	key, val := s.members()[0], s.members()[1]
	for name, member := range v.Members() {
		entry, at := beginProto(dst, s.desc.Number())
		entry, err := appendProtoKey(entry, key, name)
		if err == nil {
			entry, err = appendProto(append(entry, val.tag...), val, member)
		}
		if err != nil {
			return dst, fmt.Errorf("field %s: %w", name, err)
		}
		dst = endProto(entry, at)
	}
	return dst, nil
}
