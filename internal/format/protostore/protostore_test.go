package protostore

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"

	pb "github.com/tridentd/tridentd/internal/format/protostore/testdata/paymentspb"
)

// compile returns the message M of a schema.
func compile(t *testing.T, text string) protoreflect.MessageDescriptor {
	t.Helper()
	source := protocompile.SourceAccessorFromMap(map[string]string{"m.proto": text})
	c := protocompile.Compiler{Resolver: &protocompile.SourceResolver{Accessor: source}}
	files, err := c.Compile(t.Context(), "m.proto")
	if err != nil {
		t.Fatal(err)
	}
	return files[0].Messages().ByName("M")
}

func canonical(t *testing.T, m proto.Message) []byte {
	t.Helper()
	b, err := marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestBytesArePinned(t *testing.T) {
	m := &pb.Payment{
		Account: "a", Method: &pb.Payment_Iban{}, Cents: 5, Fees: map[string]int64{"y": 0, "x": 1},
		Rate: new(math.Float64frombits(0xfff8_0000_0000_0123)),
	}
	// The library would write the oneof last.
	const want = "0a0161" + "1a00" + "2005" + "2a050a01781001" + "2a050a01791000" + "39000000000000f87f"
	if got := hex.EncodeToString(canonical(t, m)); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheLibraryReadsEveryKind(t *testing.T) {
	for kinds, values := range map[string][2]string{
		"int32 sint32 sfixed32": {"-2147483648", "2147483647"},
		"int64 sint64 sfixed64": {"-9223372036854775808", "9223372036854775807"},
		"uint32 fixed32":        {"0", "4294967295"},
		"uint64 fixed64":        {"0", "18446744073709551615"},
		"float double":          {"nan", "-0.1"},
		"bool":                  {"false", "true"},
		"string bytes":          {`""`, `"\377` + strings.Repeat("x", 200) + `"`},
		"E":                     {"ZERO", "MINUS"},
		"M":                     {"{}", "{one {}}"},
	} {
		for kind := range strings.FieldsSeq(kinds) {
			d := compile(t, fmt.Sprintf(`syntax = "proto2"; enum E { ZERO = 0; MINUS = -1; }
				message M {
					optional %[1]s one = 1; repeated %[1]s list = 2; map<sint32, %[1]s> pairs = 3;
					repeated group G = 4 { optional %[1]s one = 1; }
					oneof either { %[1]s chosen = 500; }
				}`, kind))
			text := fmt.Sprintf(`one: %[1]s list: [%[1]s, %[2]s] G {one: %[2]s} G {} chosen: %[1]s
				pairs {key: -1 value: %[1]s} pairs {key: 0 value: %[2]s}`, values[0], values[1])
			want, got := dynamicpb.NewMessage(d), dynamicpb.NewMessage(d)
			if err := prototext.Unmarshal([]byte(text), want); err != nil {
				t.Fatal(err)
			}
			if err := proto.Unmarshal(canonical(t, want), got); err != nil || !proto.Equal(got, want) {
				t.Errorf("%s: got %v, want %v; error %v", kind, got, want, err)
			}
		}
	}
}

func TestEqualMessagesHaveEqualBytes(t *testing.T) {
	build := func() *pb.Payment {
		fees := map[string]int64{}
		for _, n := range rand.Perm(30) {
			fees[fmt.Sprint(n)] = int64(n)
		}
		detail, err := anypb.New(&pb.Payment{Fees: fees})
		if err != nil {
			t.Fatal(err)
		}
		return &pb.Payment{Fees: fees, Detail: detail, Parts: []*pb.Payment{{Fees: fees}}}
	}
	want := canonical(t, build())
	for range 20 {
		if got := canonical(t, build()); !bytes.Equal(got, want) {
			t.Fatalf("got %x, want %x", got, want)
		}
	}
}

func TestABuildWithFewerFieldsKeepsTheBytes(t *testing.T) {
	want := canonical(t, &pb.Payment{Account: "a", Cents: 5, Fees: map[string]int64{"x": 1, "y": 2}})
	older := dynamicpb.NewMessage(compile(t, `syntax = "proto3"; message M { int64 cents = 4; }`))
	if err := unmarshal(want, older); err != nil {
		t.Fatal(err)
	}
	if got := canonical(t, older); !bytes.Equal(got, want) {
		t.Errorf("got %x, want %x", got, want)
	}
}

func TestUnreadableMessagesAreRefused(t *testing.T) {
	cycle, malformed := new(pb.Payment), new(pb.Payment)
	cycle.Parts = append(cycle.Parts, cycle)
	malformed.ProtoReflect().SetUnknown([]byte{0xff})
	for want, m := range map[string]*pb.Payment{
		"contains itself":                    cycle,
		"malformed":                          malformed,
		"Payment.account is not valid UTF-8": {Account: "\xff"},
		"FeesEntry.key is not valid UTF-8":   {Fees: map[string]int64{"\xff": 1}},
	} {
		if _, err := marshal(m); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func BenchmarkMarshal(b *testing.B) {
	m := &pb.Payment{
		Account: "alice", Method: &pb.Payment_Card{Card: &pb.Card{Number: "4242"}}, Cents: 500,
		Fees: map[string]int64{"bank": 1, "card": 2},
	}
	library := func(any) ([]byte, error) { return proto.MarshalOptions{Deterministic: true}.Marshal(m) }
	for name, f := range map[string]func(any) ([]byte, error){"canonical": marshal, "library": library} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				if _, err := f(m); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
