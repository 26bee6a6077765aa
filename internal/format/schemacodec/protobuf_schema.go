package schemacodec

import (
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// ProtoFile is a compiled .proto file. It is immutable.
type ProtoFile struct {
	file     protoreflect.FileDescriptor
	implicit *nameSet // the entry messages of maps that the text does not spell out
}

// ProtoMessage is a message type. It is immutable.
type ProtoMessage struct {
	desc     protoreflect.MessageDescriptor
	implicit *nameSet // as in its ProtoFile
}

// nameSet is a set of message names. The types above hold it by pointer, so that they stay comparable.
type nameSet = map[protoreflect.FullName]bool

// ProtoMessageOf returns the message type of a descriptor.
func ProtoMessageOf(desc protoreflect.MessageDescriptor) *ProtoMessage {
	return &ProtoMessage{desc: desc}
}

// Messages lists the full names of the file's messages, those within others too.
func (f *ProtoFile) Messages() []string {
	var all []string
	var walk func(ms protoreflect.MessageDescriptors)
	walk = func(ms protoreflect.MessageDescriptors) {
		for i := range ms.Len() {
			if m := ms.Get(i); !m.IsMapEntry() {
				all = append(all, string(m.FullName()))
				walk(m.Messages())
			}
		}
	}
	walk(f.file.Messages())
	return all
}

// Message returns the message with the given name, which may omit the package. For an empty name, it returns the file's
// only message.
func (f *ProtoFile) Message(name string) (*ProtoMessage, error) {
	if name == "" {
		if ms := f.file.Messages(); ms.Len() == 1 {
			return &ProtoMessage{ms.Get(0), f.implicit}, nil
		}
		return nil, fmt.Errorf("the file has the messages %s; select one with message", strings.Join(f.Messages(), ", "))
	}
	at := f.file.Messages()
	short := strings.TrimPrefix(name, string(f.file.Package())+".")
	var found protoreflect.MessageDescriptor
	for part := range strings.SplitSeq(short, ".") {
		found = at.ByName(protoreflect.Name(part))
		if found == nil {
			return nil, fmt.Errorf("the file has no message %s; it has %s", name, strings.Join(f.Messages(), ", "))
		}
		at = found.Messages()
	}
	return &ProtoMessage{found, f.implicit}, nil
}

// At returns the message with the given message index: its position in the file, then within that message, and so on.
//
// A registry counts the messages that the schema's text declares. Some clients count those of the descriptor, which
// has one more for each map field. Their index is accepted if it would otherwise name no message.
func (f *ProtoFile) At(index []int) (*ProtoMessage, error) {
	for _, hidden := range []*nameSet{f.implicit, nil} {
		var found protoreflect.MessageDescriptor
		among := f.file.Messages()
		for _, i := range index {
			all := declared(among, hidden)
			found = nil
			if i < 0 || i >= len(all) {
				break
			}
			found, among = all[i], all[i].Messages()
		}
		if found != nil && !found.IsMapEntry() {
			return &ProtoMessage{found, f.implicit}, nil
		}
	}
	return nil, fmt.Errorf("the schema has no message with the index %v", index)
}

// declared lists the messages that are not hidden.
func declared(ms protoreflect.MessageDescriptors, hidden *nameSet) []protoreflect.MessageDescriptor {
	var all []protoreflect.MessageDescriptor
	for i := range ms.Len() {
		if m := ms.Get(i); hidden == nil || !(*hidden)[m.FullName()] {
			all = append(all, m)
		}
	}
	return all
}

// Imports lists the files that the message's file imports and that a registry does not have built in.
func (m *ProtoMessage) Imports() []string {
	var all []string
	imports := m.desc.ParentFile().Imports()
	for i := range imports.Len() {
		if path := imports.Get(i).Path(); !builtIn(path) {
			all = append(all, path)
		}
	}
	return all
}

// Index returns the message index by which ProtoFile.At finds the message.
func (m *ProtoMessage) Index() []int {
	var index []int
	for d, ok := m.desc, true; ok; d, ok = d.Parent().(protoreflect.MessageDescriptor) {
		siblings := d.Parent().(interface {
			Messages() protoreflect.MessageDescriptors
		}).Messages()
		index = append(index, slices.IndexFunc(declared(siblings, m.implicit), func(s protoreflect.MessageDescriptor) bool {
			return s.FullName() == d.FullName()
		}))
	}
	slices.Reverse(index)
	return index
}

// Is reports whether the writer's message m is a version of want. That is the case if both have the same name, apart
// from the package. It is also the case if m was renamed: its file has no message of the wanted name, and the two share
// at least one field and agree in all that they share.
func (m *ProtoMessage) Is(want *ProtoMessage) bool {
	local := func(d protoreflect.MessageDescriptor) string {
		return strings.TrimPrefix(string(d.FullName()), string(d.ParentFile().Package())+".")
	}
	if local(m.desc) == local(want.desc) {
		return true
	}
	if _, err := (&ProtoFile{file: m.desc.ParentFile()}).Message(local(want.desc)); err == nil {
		return false
	}
	shared, agree := compareFields(m.desc, want.desc, messagePairs{})
	return agree && shared > 0
}

// messagePairs is a set of pairs of message names.
type messagePairs map[[2]protoreflect.FullName]bool

// compareFields counts the fields of a whose number or name b has too, and reports whether they all agree in number,
// name and type. Nested messages are compared by their fields, since they may be renamed as well.
func compareFields(a, b protoreflect.MessageDescriptor, seen messagePairs) (shared int, agree bool) {
	pair := [2]protoreflect.FullName{a.FullName(), b.FullName()}
	if seen[pair] {
		return 0, true
	}
	seen[pair] = true
	for i := range a.Fields().Len() {
		f := a.Fields().Get(i)
		g := b.Fields().ByNumber(f.Number())
		if g == nil && b.Fields().ByName(f.Name()) == nil {
			continue
		}
		if g == nil || f.Name() != g.Name() || f.Kind() != g.Kind() ||
			f.IsList() != g.IsList() || f.IsMap() != g.IsMap() {
			return 0, false
		}
		if x, y := f.Message(), g.Message(); x != nil {
			if _, ok := compareFields(x, y, seen); !ok || wellKnown(x) != wellKnown(y) {
				return 0, false
			}
		}
		shared++
	}
	return shared, true
}

// Name is the message's full name.
func (m *ProtoMessage) Name() string { return string(m.desc.FullName()) }

// String describes every field that a record of the message can contain, with its number and type.
func (m *ProtoMessage) String() string {
	var b strings.Builder
	describeProto(&b, m.desc, map[protoreflect.FullName]bool{})
	return b.String()
}

func describeProto(b *strings.Builder, m protoreflect.MessageDescriptor, seen map[protoreflect.FullName]bool) {
	b.WriteString(string(m.FullName()))
	if seen[m.FullName()] {
		return
	}
	seen[m.FullName()] = true
	b.WriteString(" {")
	fields := m.Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		fmt.Fprintf(b, "%d %s %s ", f.Number(), f.Name(), f.Cardinality())
		switch {
		case f.Message() != nil:
			describeProto(b, f.Message(), seen)
		case f.Enum() != nil:
			b.WriteString("enum")
			values := f.Enum().Values()
			for k := range values.Len() {
				fmt.Fprintf(b, " %s=%d", values.Get(k).Name(), values.Get(k).Number())
			}
		default:
			b.WriteString(f.Kind().String())
		}
		switch {
		case f.HasDefault():
			fmt.Fprintf(b, " default %s", f.Default())
		case f.HasPresence():
			b.WriteString(" optional")
		}
		b.WriteString("; ")
	}
	b.WriteString("}")
}

// Fields lists the fields that are neither messages nor maps, in the order of the schema. Those of nested messages
// appear under their paths.
func (m *ProtoMessage) Fields() []Field {
	var all []Field
	walkProto(m.desc, "", nil, func(f Field) { all = append(all, f) })
	return all
}

func walkProto(m protoreflect.MessageDescriptor, prefix string, within []protoreflect.FullName, add func(Field)) {
	within = append(within, m.FullName())
	fields := m.Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		name := prefix + string(f.Name())
		switch of := f.Message(); {
		case f.IsMap():
		case f.IsList() || of == nil || wellKnown(of).scalar():
			add(Field{name, protoColumn(f)})
		case wellKnown(of).dynamic() || of.FullName() == "google.protobuf.Any" || slices.Contains(within, of.FullName()):
		default:
			walkProto(of, name+".", within, add)
		}
	}
}

// Has reports whether a record can have a field with the given path.
func (m *ProtoMessage) Has(path string) bool {
	at := m.desc
	var f protoreflect.FieldDescriptor
	for name := range strings.SplitSeq(path, ".") {
		switch {
		case f != nil && f.IsMap():
			f = f.MapValue()
			at = f.Message()
			continue
		case at == nil || f != nil && (f.IsList() || wellKnown(at).scalar()):
			return false
		case wellKnown(at).dynamic():
			return true
		}
		f = at.Fields().ByName(protoreflect.Name(name))
		if f == nil {
			return false
		}
		at = f.Message()
	}
	return true
}

// known identifies the message types that stand for another kind of value than an object of their fields.
type known uint8

const (
	notKnown known = iota
	knownTime
	knownDuration
	knownWrapper
	knownStruct
	knownValue
	knownList
	knownDecimal // Confluent's decimal type
)

// scalar reports whether the message is only a value, whose fields cannot be named.
func (k known) scalar() bool { return k == knownTime || k == knownDuration || k == knownWrapper }

// dynamic reports whether the message holds JSON, which no schema describes.
func (k known) dynamic() bool { return k == knownStruct || k == knownValue || k == knownList }

// knownTypes has the kinds of the fields of each such type, by number.
var knownTypes = map[protoreflect.FullName]struct {
	known
	fields string
}{
	"google.protobuf.Timestamp":   {knownTime, "int64 int32"},
	"google.protobuf.Duration":    {knownDuration, "int64 int32"},
	"google.protobuf.DoubleValue": {knownWrapper, "double"},
	"google.protobuf.FloatValue":  {knownWrapper, "float"},
	"google.protobuf.Int64Value":  {knownWrapper, "int64"},
	"google.protobuf.UInt64Value": {knownWrapper, "uint64"},
	"google.protobuf.Int32Value":  {knownWrapper, "int32"},
	"google.protobuf.UInt32Value": {knownWrapper, "uint32"},
	"google.protobuf.BoolValue":   {knownWrapper, "bool"},
	"google.protobuf.StringValue": {knownWrapper, "string"},
	"google.protobuf.BytesValue":  {knownWrapper, "bytes"},
	"google.protobuf.Struct":      {knownStruct, "message"},
	"google.protobuf.Value":       {knownValue, "enum double string bool message message"},
	"google.protobuf.ListValue":   {knownList, "message"},
	"confluent.type.Decimal":      {knownDecimal, "bytes uint32 int32"},
}

// wellKnown returns notKnown for a message that has the name of a known type but not its fields.
func wellKnown(m protoreflect.MessageDescriptor) known {
	t, ok := knownTypes[m.FullName()]
	if !ok {
		return notKnown
	}
	var num protoreflect.FieldNumber
	for kind := range strings.SplitSeq(t.fields, " ") {
		num++
		f := m.Fields().ByNumber(num)
		if f == nil || f.Kind().String() != kind || f.IsList() != (t.known == knownList) ||
			(f.ContainingOneof() != nil) != (t.known == knownValue) {
			return notKnown
		}
	}
	return t.known
}

// protoColumn is the type of a column that takes every value of a field.
func protoColumn(f protoreflect.FieldDescriptor) vec.Type {
	kind := vec.Any
	switch {
	case f.IsList() || f.IsMap():
	case f.Message() != nil:
		switch wellKnown(f.Message()) {
		case knownTime:
			kind = vec.Time
		case knownDuration:
			kind = vec.Int
		case knownWrapper:
			return protoColumn(f.Message().Fields().ByNumber(1))
		default:
		}
	default:
		switch f.Kind() {
		case protoreflect.BoolKind:
			kind = vec.Bool
		case protoreflect.EnumKind, protoreflect.StringKind:
			kind = vec.String
		case protoreflect.BytesKind:
			kind = vec.Bytes
		case protoreflect.FloatKind, protoreflect.DoubleKind:
			kind = vec.Float
		case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
			// The kind varies by value, because those beyond the range of int64 are not ints.
		default:
			kind = vec.Int
		}
	}
	return vec.Type{Kind: kind}
}
