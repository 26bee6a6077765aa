package protostore

import (
	"cmp"
	"reflect"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/shape"
)

// ShapeOf returns the shape of a generated message, or of a pointer to one.
func ShapeOf(t reflect.Type) *shape.Shape {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return shapeOf(reflect.New(t).Interface().(proto.Message).ProtoReflect().Descriptor())
}

func shapeOf(root protoreflect.MessageDescriptor) *shape.Shape {
	s := &shape.Shape{Kind: shape.Protobuf}
	found := []protoreflect.MessageDescriptor{root}
	for len(s.Messages) < len(found) {
		var m shape.Message
		for _, fd := range byNumber(found[len(s.Messages)].Fields()) {
			f := describe(fd)
			if inner := fd.Message(); inner != nil {
				if !slices.Contains(found, inner) {
					found = append(found, inner)
				}
				f.Message = slices.Index(found, inner) + 1
			}
			m = append(m, f)
		}
		s.Messages = append(s.Messages, m)
	}
	return s
}

func byNumber(fields protoreflect.FieldDescriptors) (all []protoreflect.FieldDescriptor) {
	for i := range fields.Len() {
		all = append(all, fields.Get(i))
	}
	slices.SortFunc(all, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	return all
}

func describe(fd protoreflect.FieldDescriptor) shape.MessageField {
	f := shape.MessageField{Number: int(fd.Number()), Name: string(fd.Name()), Type: fd.Kind().String()}
	switch {
	case fd.IsMap():
		f.Label = "map"
	case fd.IsList():
		f.Label = "repeated"
	case fd.HasPresence():
		f.Label = "optional"
	}
	if oneof := fd.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		f.Oneof = string(oneof.Name())
	}
	return f
}
