package schemacodec

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/tridentd/tridentd/internal/base/vec"
)

// protoGen generates .proto files and messages.
type protoGen struct{ *rand.Rand }

func (g protoGen) schema(t *testing.T, proto2 bool) (*ProtoMessage, string) {
	t.Helper()
	text, labels := `syntax = "proto3";`, []string{"", "", "optional"}
	if proto2 {
		text, labels = `syntax = "proto2";`, []string{"optional"}
	}
	text += `import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto";
		import "google/protobuf/wrappers.proto"; enum E { Z = 0; A = 1; N = -1; }`
	types := strings.Fields(`bool int32 sint32 uint32 fixed32 sfixed32 int64 sint64 uint64 fixed64 sfixed64 float double
		string bytes E M0 M1 M1 M2 M2 google.protobuf.Timestamp google.protobuf.Duration google.protobuf.UInt64Value
		google.protobuf.StringValue`)
	for m := range 3 {
		text += fmt.Sprintf("\nmessage M%d {", m)
		for i := range 1 + g.IntN(6) {
			typ, num := pick(g.Rand, types...), 1+7*i
			switch g.IntN(8) {
			case 0:
				text += fmt.Sprintf(" repeated %s f%d = %[2]d;", typ, num)
			case 1:
				text += fmt.Sprintf(" map<%s, %s> f%d = %[3]d;", pick(g.Rand, "string", "sint32", "uint64"), typ, num)
			case 2:
				text += fmt.Sprintf(" oneof o%d { %s f%[1]d = %[1]d; string g%[1]d = %[3]d; }", num, typ, num+1)
			default:
				text += fmt.Sprintf(" %s %s f%d = %[3]d;", pick(g.Rand, labels...), typ, num)
			}
		}
		text += " }"
	}
	return mustProto(t, text, "M0"), text
}

func mustProto(t testing.TB, text, message string) *ProtoMessage {
	t.Helper()
	f, err := ParseProtoText("a.proto", map[string]string{"a.proto": text})
	if err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	m, err := f.Message(message)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func (g protoGen) message(d protoreflect.MessageDescriptor, depth int) *dynamicpb.Message {
	m := dynamicpb.NewMessage(d)
	if k := wellKnown(d); k == knownTime || k == knownDuration {
		m.Set(d.Fields().Get(0), protoreflect.ValueOf(pick[int64](g.Rand, 0, 1, 9e9)))
		m.Set(d.Fields().Get(1), protoreflect.ValueOf(pick[int32](g.Rand, 0, 999_999_999)))
		return m
	}
	for i := range d.Fields().Len() {
		switch f := d.Fields().Get(i); {
		case depth > 3 || g.IntN(4) == 0:
		case f.IsMap():
			for _, n := range g.Perm(3)[:2] {
				key := map[protoreflect.Kind]any{
					protoreflect.StringKind: fmt.Sprint(n), protoreflect.Sint32Kind: int32(n), protoreflect.Uint64Kind: uint64(n),
				}[f.MapKey().Kind()]
				m.Mutable(f).Map().Set(protoreflect.ValueOf(key).MapKey(), g.value(f.MapValue(), depth))
			}
		case f.IsList():
			for range g.IntN(4) {
				m.Mutable(f).List().Append(g.value(f, depth))
			}
		default:
			m.Set(f, g.value(f, depth))
		}
	}
	return m
}

func (g protoGen) value(f protoreflect.FieldDescriptor, depth int) protoreflect.Value {
	n := pick(g.Rand, 0, 1, g.Uint64())
	var v any
	switch f.Kind() {
	case protoreflect.MessageKind:
		v = g.message(f.Message(), depth+1)
	case protoreflect.EnumKind:
		v = protoreflect.EnumNumber(g.IntN(3) - 1)
		if !f.Enum().IsClosed() && g.IntN(4) == 0 {
			v = protoreflect.EnumNumber(7)
		}
	case protoreflect.BoolKind:
		v = n != 0
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		v = int32(n)
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		v = uint32(n)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		v = n
	case protoreflect.FloatKind:
		v = float32(int64(n)) / 3
	case protoreflect.DoubleKind:
		v = float64(int64(n)) / 3
	case protoreflect.StringKind:
		v = pick(g.Rand, "", "grün")
	case protoreflect.BytesKind:
		v = pick(g.Rand, []byte{}, []byte{0xff})
	default:
		v = int64(n)
	}
	return protoreflect.ValueOf(v)
}

// paths returns some of the paths below a field.
func (g protoGen) paths(f protoreflect.FieldDescriptor, path string) (all []string) {
	switch m := f.Message(); {
	case m == nil || f.IsList() || wellKnown(m).scalar() || g.IntN(20) == 0:
		return []string{path}
	case len(path) > 12:
		return []string{path + ".absent"}
	case f.IsMap():
		return append(g.paths(f.MapValue(), path+".0"), g.paths(f.MapValue(), path+".2")...)
	default:
		return g.fieldPaths(m, path+".")
	}
}

func (g protoGen) fieldPaths(m protoreflect.MessageDescriptor, prefix string) (all []string) {
	for i := range m.Fields().Len() {
		f := m.Fields().Get(i)
		if g.IntN(3) > 0 {
			all = append(all, g.paths(f, prefix+string(f.Name()))...)
		}
	}
	return all
}

func mustMarshal(t testing.TB, dst []byte, m proto.Message) []byte {
	t.Helper()
	b, err := proto.MarshalOptions{Deterministic: true}.MarshalAppend(dst, m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestProtoFastPathAgreesWithTheLibrary(t *testing.T) {
	fast := 0
	for seed := range generatedCases() / 2 {
		g := protoGen{rand.New(rand.NewPCG(seed, 3))}
		m, text := g.schema(t, seed%3 == 0)
		ts := columns(g.fieldPaths(m.desc, "")...)
		r := NewProtoReader(m, ts, new(vec.Arena), noText)
		library := *r
		library.fast = nil
		for i := range 12 {
			b := mustMarshal(t, nil, g.message(m.desc, 0))
			if i%4 == 0 { // concatenated messages are merged
				b = mustMarshal(t, b, g.message(m.desc, 0))
			} else if r.fast != nil && r.fast.read(b, 0) == nil {
				fast++
			}
			if got, want := outcome(r, b, ts), outcome(&library, b, ts); got != want || got == "error" {
				t.Fatalf("seed %d: record %x\n%s\nfast path:\n%s\nlibrary:\n%s", seed, b, text, got, want)
			}
		}
	}
	if fast < 2*int(generatedCases()) {
		t.Errorf("only %d records took the fast path", fast)
	}
}

func TestTheLibraryReadsWhatTheProtoWriterWrites(t *testing.T) {
	for seed := range generatedCases() / 2 {
		g := protoGen{rand.New(rand.NewPCG(seed, 4))}
		m, text := g.schema(t, seed%3 == 0)
		var names []string
		for i := range m.desc.Fields().Len() {
			names = append(names, string(m.desc.Fields().Get(i).Name()))
		}
		want, got := g.message(m.desc, 0), dynamicpb.NewMessage(m.desc)
		written := mustWrite(t, protoWriter(t, m, rowOf(t, protoReader(m), mustMarshal(t, nil, want), names...)))
		if err := proto.Unmarshal(written, got); err != nil || !proto.Equal(got, want) {
			t.Fatalf("seed %d: %v\n%s\nwritten as %v\nread from  %v", seed, err, text, got, want)
		}
	}
}

func protoReader(m *ProtoMessage) func(ts []Target) reader {
	return func(ts []Target) reader { return NewProtoReader(m, ts, new(vec.Arena), noText) }
}
