package protostore

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/tridentd/tridentd/internal/base/value"
	pb "github.com/tridentd/tridentd/internal/format/protostore/testdata/paymentspb"
)

type wallet struct {
	*pb.Card
	Plain      pb.Card
	None, Zero *pb.Card
	Lists      map[int][]*pb.Card
	Pair       [2]*pb.Card
	Next       *wallet
}

func newWallet(next *wallet) *wallet {
	return &wallet{
		Card: &pb.Card{Number: "1"}, Plain: pb.Card{Number: "2"}, Zero: new(pb.Card), Next: next,
		Lists: map[int][]*pb.Card{7: {nil, {Number: "3"}}}, Pair: [2]*pb.Card{1: {Number: "4"}},
	}
}

func (w *wallet) cards() []*pb.Card {
	if w == nil {
		return nil
	}
	own := []*pb.Card{w.Card, &w.Plain, w.None, w.Zero, w.Lists[7][0], w.Lists[7][1], w.Pair[0], w.Pair[1]}
	return append(own, w.Next.cards()...)
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestNestedMessagesSurvive(t *testing.T) {
	want := newWallet(newWallet(nil))
	var fromRow, fromWire wallet
	row, wire := must(value.RowOf[wallet]()), must(value.WireOf[wallet]())
	must(wire.DecodeInto(must(wire.Append(nil, want)), &fromWire))
	if err := row.DecodeInto(row.Append(nil, *newWallet(want.Next)), &fromRow); err != nil {
		t.Fatal(err)
	}
	for name, got := range map[string]*wallet{"row": &fromRow, "wire": &fromWire} {
		for i, card := range want.cards() {
			if !proto.Equal(got.cards()[i], card) {
				t.Errorf("%s, card %d: got %v, want %v", name, i, got.cards()[i], card)
			}
		}
	}
	if _, err := value.KeyOf[*pb.Card](); err == nil {
		t.Error("a message is accepted as a key")
	}
}

// wrapped is how a program could store a message before the codecs supported them.
type wrapped struct{ Card *pb.Card }

func (w *wrapped) MarshalText() ([]byte, error) { return []byte(w.Card.GetNumber()), nil }

func (w *wrapped) UnmarshalText(b []byte) error {
	w.Card = &pb.Card{Number: string(b)}
	return nil
}

func TestMarshalersKeepTheirStoredForm(t *testing.T) {
	type stored struct {
		Wrapped wrapped
		Value   *structpb.Value
	}
	v := stored{wrapped{&pb.Card{Number: "42"}}, structpb.NewBoolValue(true)}
	want := []byte("\x0a\x02" + "\x07\x0242" + "\x0b\x04true")
	if got := must(must(value.WireOf[stored]()).Append(nil, &v)); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
