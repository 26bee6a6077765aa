package schemacodec

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// FieldClass says what a field of a schema takes, for a caller that can supply a value in several forms. For an array
// it describes the elements.
type FieldClass uint8

// The classes of fields.
const (
	OtherField    FieldClass = iota // includes fields that take strings or 64-bit floats, and missing fields
	BytesField                      // takes bytes
	TimeField                       // takes an instant
	WallTimeField                   // takes a date or a local timestamp
	Float32Field                    // takes floats of 32 bits
	ObjectField                     // takes objects, and perhaps other values of JSON
)

// ClassOf returns the class of the field at a path.
func (s *AvroSchema) ClassOf(path string) FieldClass {
	types := s.root.branches()
	if slices.ContainsFunc(types, (*avroType).hasMembers) {
		for name := range strings.SplitSeq(path, ".") {
			types = avroMembers(types, name)
		}
	}
	class := OtherField
	for _, outer := range types {
		elements := []*avroType{outer}
		if outer.kind == avroArray {
			elements = outer.of.branches()
		}
		for _, t := range elements {
			switch {
			case t.fits(vec.String) == fitsDirectly, t.kind == avroDouble:
				return OtherField
			case t.fits(vec.Bytes) == fitsDirectly:
				class = BytesField
			case t.isTime() && t.local:
				class = WallTimeField
			case t.fits(vec.Time) == fitsDirectly:
				class = TimeField
			case t.hasMembers():
				class = ObjectField
			case t.kind == avroFloat:
				class = Float32Field
			}
		}
	}
	return class
}

// avroMembers returns the types that a member of the records and maps among some types can have.
func avroMembers(types []*avroType, name string) (members []*avroType) {
	for _, t := range types {
		if i := t.field(name); i >= 0 {
			members = append(members, t.fields[i].typ.branches()...)
		} else if t.kind == avroMap {
			members = append(members, t.of.branches()...)
		}
	}
	return members
}

// ClassOf returns the class of the field at a path.
func (m *ProtoMessage) ClassOf(path string) FieldClass {
	var f protoreflect.FieldDescriptor
	message := m.desc
	for name := range strings.SplitSeq(path, ".") {
		switch {
		case message == nil:
			return OtherField
		case message.IsMapEntry():
			f = f.MapValue()
		default:
			f = message.Fields().ByName(protoreflect.Name(name))
		}
		if f == nil {
			return OtherField
		}
		message = f.Message()
	}
	if message != nil && wellKnown(message) == knownWrapper {
		f = message.Fields().ByNumber(1)
	}
	switch own, _ := protoKind(f); {
	case own == vec.Bytes:
		return BytesField
	case own == vec.Time:
		return TimeField
	case own == vec.Object, own == vec.List, own == vec.Any:
		return ObjectField
	case f.Kind() == protoreflect.FloatKind:
		return Float32Field
	}
	return OtherField
}
