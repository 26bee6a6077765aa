// Package protostore stores generated Protobuf messages in a canonical form of Protobuf's wire format.
//
// The library's output may differ between builds, even with the option Deterministic. Stored bytes decide digests and
// retractions, so this package writes them itself. Any Protobuf library can read them. These rules are part of the
// stored format:
//
//   - Fields are sorted by number, including members of oneofs, extensions and unknown fields. Unknown fields keep
//     their bytes, and their order among those with the same number.
//   - Repeated numbers are packed, whatever the schema says.
//   - A map entry always has its key and its value. Entries are sorted by their bytes.
//   - All NaNs of one size have the same bits.
//   - The message in an Any follows these rules if its type is linked into the program. Otherwise it keeps its bytes.
package protostore

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/tridentd/tridentd/internal/base/value"
)

// maxDepth stops a cycle of messages. It is below the depth that proto.Unmarshal refuses.
const maxDepth = 1000

func init() {
	value.MarshalProto = marshal
	value.UnmarshalProto = unmarshal
}

func marshal(pointer any) ([]byte, error) {
	return appendMessage(make([]byte, 0, 128), pointer.(proto.Message).ProtoReflect(), 0)
}

func unmarshal(b []byte, pointer any) error {
	return proto.UnmarshalOptions{AllowPartial: true}.Unmarshal(b, pointer.(proto.Message))
}

// field is a populated field of a message. An unknown field has only its number and its bytes.
type field struct {
	number     protowire.Number
	descriptor protoreflect.FieldDescriptor
	value      protoreflect.Value
	unknown    []byte
}

func sortedFields(m protoreflect.Message) ([]field, error) {
	all := make([]field, 0, 8)
	for fd, v := range m.Range {
		all = append(all, field{number: fd.Number(), descriptor: fd, value: v})
	}
	for rest := m.GetUnknown(); len(rest) > 0; {
		number, _, size := protowire.ConsumeField(rest)
		if size < 0 {
			return nil, fmt.Errorf("the unknown fields of %s are malformed", m.Descriptor().FullName())
		}
		all = append(all, field{number: number, unknown: rest[:size]})
		rest = rest[size:]
	}
	slices.SortStableFunc(all, func(a, b field) int { return cmp.Compare(a.number, b.number) })
	return all, nil
}

func appendMessage(dst []byte, m protoreflect.Message, depth int) ([]byte, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("a Protobuf message has more than %d levels, or contains itself", maxDepth)
	}
	fields, err := sortedFields(m)
	if err != nil {
		return nil, err
	}
	for _, f := range fields {
		switch fd := f.descriptor; {
		case fd == nil:
			dst = append(dst, f.unknown...)
		case fd.IsMap():
			dst, err = appendMap(dst, fd, f.value.Map(), depth)
		case fd.IsList():
			dst, err = appendList(dst, fd, f.value.List(), depth)
		case fd.FullName() == "google.protobuf.Any.value":
			url := m.Get(m.Descriptor().Fields().ByName("type_url")).String()
			dst, err = appendAnyValue(dst, fd, url, f.value.Bytes(), depth)
		default:
			dst, err = appendField(dst, fd, f.value, depth)
		}
		if err != nil {
			return nil, err
		}
	}
	return dst, nil
}

// appendAnyValue encodes the content of an Any again, because anypb.New writes maps in random order.
func appendAnyValue(dst []byte, fd protoreflect.FieldDescriptor, url string, b []byte, depth int) ([]byte, error) {
	if typ, err := protoregistry.GlobalTypes.FindMessageByURL(url); err == nil {
		if content := typ.New(); unmarshal(b, content.Interface()) == nil {
			if b, err = appendMessage(nil, content, depth+1); err != nil {
				return nil, err
			}
		}
	}
	if len(b) == 0 {
		return dst, nil
	}
	return appendField(dst, fd, protoreflect.ValueOfBytes(b), depth)
}

func appendMap(dst []byte, fd protoreflect.FieldDescriptor, m protoreflect.Map, depth int) ([]byte, error) {
	entries := make([][]byte, 0, m.Len())
	for key, v := range m.Range {
		entry, err := appendField(nil, fd.MapKey(), key.Value(), depth)
		if err == nil {
			entry, err = appendField(entry, fd.MapValue(), v, depth)
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	slices.SortFunc(entries, bytes.Compare)
	for _, entry := range entries {
		dst = protowire.AppendTag(dst, fd.Number(), protowire.BytesType)
		dst = protowire.AppendBytes(dst, entry)
	}
	return dst, nil
}

func appendList(dst []byte, fd protoreflect.FieldDescriptor, list protoreflect.List, depth int) (_ []byte, err error) {
	if typ := wireType(fd.Kind()); typ == protowire.BytesType || typ == protowire.StartGroupType {
		for i := 0; i < list.Len() && err == nil; i++ {
			dst, err = appendField(dst, fd, list.Get(i), depth)
		}
		return dst, err
	}
	dst = protowire.AppendTag(dst, fd.Number(), protowire.BytesType)
	start := len(dst)
	for i := range list.Len() {
		dst = appendNumber(dst, fd.Kind(), list.Get(i))
	}
	return insertLength(dst, start), nil
}

// appendField appends one value with its tag.
func appendField(dst []byte, fd protoreflect.FieldDescriptor, v protoreflect.Value, depth int) (_ []byte, err error) {
	dst = protowire.AppendTag(dst, fd.Number(), wireType(fd.Kind()))
	switch fd.Kind() {
	case protoreflect.StringKind:
		if !utf8.ValidString(v.String()) && requiresUTF8(fd) {
			return nil, fmt.Errorf("the Protobuf field %s is not valid UTF-8", fd.FullName())
		}
		return protowire.AppendString(dst, v.String()), nil
	case protoreflect.BytesKind:
		return protowire.AppendBytes(dst, v.Bytes()), nil
	case protoreflect.MessageKind, protoreflect.GroupKind:
		start := len(dst)
		if dst, err = appendMessage(dst, v.Message(), depth+1); err != nil {
			return nil, err
		}
		if fd.Kind() == protoreflect.GroupKind {
			return protowire.AppendTag(dst, fd.Number(), protowire.EndGroupType), nil
		}
		return insertLength(dst, start), nil
	default:
		return appendNumber(dst, fd.Kind(), v), nil
	}
}

// requiresUTF8 reports whether proto.Unmarshal would refuse a string that is not UTF-8.
func requiresUTF8(fd protoreflect.FieldDescriptor) bool {
	if f, ok := fd.(interface{ EnforceUTF8() bool }); ok {
		return f.EnforceUTF8()
	}
	return fd.Syntax() != protoreflect.Proto2
}

func appendNumber(dst []byte, kind protoreflect.Kind, v protoreflect.Value) []byte {
	const nan32, nan64 = 0x7fc0_0000, 0x7ff8_0000_0000_0000
	switch kind {
	case protoreflect.BoolKind:
		return protowire.AppendVarint(dst, protowire.EncodeBool(v.Bool()))
	case protoreflect.EnumKind:
		return protowire.AppendVarint(dst, uint64(v.Enum()))
	case protoreflect.Uint32Kind, protoreflect.Uint64Kind:
		return protowire.AppendVarint(dst, v.Uint())
	case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
		return protowire.AppendVarint(dst, protowire.EncodeZigZag(v.Int()))
	case protoreflect.Fixed32Kind:
		return protowire.AppendFixed32(dst, uint32(v.Uint()))
	case protoreflect.Sfixed32Kind:
		return protowire.AppendFixed32(dst, uint32(v.Int()))
	case protoreflect.Fixed64Kind:
		return protowire.AppendFixed64(dst, v.Uint())
	case protoreflect.Sfixed64Kind:
		return protowire.AppendFixed64(dst, uint64(v.Int()))
	case protoreflect.FloatKind:
		if math.IsNaN(v.Float()) {
			return protowire.AppendFixed32(dst, nan32)
		}
		return protowire.AppendFixed32(dst, math.Float32bits(float32(v.Float())))
	case protoreflect.DoubleKind:
		if math.IsNaN(v.Float()) {
			return protowire.AppendFixed64(dst, nan64)
		}
		return protowire.AppendFixed64(dst, math.Float64bits(v.Float()))
	default: // int32 and int64
		return protowire.AppendVarint(dst, uint64(v.Int()))
	}
}

func wireType(kind protoreflect.Kind) protowire.Type {
	switch kind {
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	default:
		return protowire.VarintType
	}
}

// insertLength inserts the length of dst[start:] before it.
func insertLength(dst []byte, start int) []byte {
	var buf [10]byte
	return slices.Insert(dst, start, protowire.AppendVarint(buf[:0], uint64(len(dst)-start))...)
}
