package pgoutput

import (
	"encoding/hex"
	"testing"
)

// recorded has messages that PostgreSQL 14 has sent. The last one is from version 18.
var recorded = []struct {
	kind Kind
	hex  string
}{
	{Begin, "4200000000035405f8000306f1e146dbd3000018b5"},
	{Relation, "52000040bd7075626c696300610066000101690000000017ffffffff"},
	{Insert, "49000040bd4e0001740000000135"},
	{Update, "55000040bd4f00017400000001314e00016e"},
	{Delete, "44000040bd4f00016e"},
	{Truncate, "540000000100000040bd"},
	{Logical, "4d0100000000035405f870000000000178"},
	{Commit, "430000000000035405f80000000003540670000306f1e146dbd3"},
	{Other, "4100000b8600000b88"},
}

// No frame makes the decoder panic, and one that it accepts is refused with a byte more or less.
func FuzzDecode(f *testing.F) {
	for _, r := range recorded {
		header := append([]byte{'w'}, make([]byte, 3*8)...)
		frame, err := hex.AppendDecode(header, []byte(r.hex))
		if err != nil {
			f.Fatal(err)
		}
		var m Message
		if err := m.Decode(frame); err != nil || m.Kind != r.kind {
			f.Fatalf("a message %c is read as %c: %v", r.kind, m.Kind, err)
		}
		f.Add(frame)
	}
	f.Fuzz(func(t *testing.T, frame []byte) {
		var m Message
		if m.Decode(frame) != nil || m.Kind == Other {
			return
		}
		n := len(frame)
		if m.Decode(frame[:n-1]) == nil {
			t.Error("the frame is accepted without its last byte")
		}
		if m.Decode(append(frame[:n:n], 0)) == nil {
			t.Error("the frame is accepted with another byte")
		}
	})
}
