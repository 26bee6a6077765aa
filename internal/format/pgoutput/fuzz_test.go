package pgoutput

import (
	"encoding/hex"
	"testing"
)

// recorded has messages that PostgreSQL 14 has sent.
var recorded = []struct {
	kind    Kind
	inBlock bool
	hex     string
}{
	{Begin, false, "4200000000035405f8000306f1e146dbd3000018b5"},
	{Relation, false, "52000040bd7075626c696300610066000101690000000017ffffffff"},
	{Insert, false, "49000040bd4e0001740000000135"},
	{Update, false, "55000040bd4f00017400000001314e00016e"},
	{Delete, false, "44000040bd4f00016e"},
	{Truncate, false, "540000000100000040bd"},
	{Logical, false, "4d0100000000035405f870000000000178"},
	{Commit, false, "430000000000035405f80000000003540670000306f1e146dbd3"},
	{StreamStart, false, "53000018b601"},
	{Relation, true, "52000018b6000040bd7075626c696300610066000101690000000017ffffffff"},
	{Insert, true, "49000018b6000040bd4e0001740000000135"},
	{Update, true, "55000018b6000040bd4f00017400000001354e00016e"},
	{Delete, true, "44000018b6000040bd4f00016e"},
	{Truncate, true, "54000018b60000000100000040bd"},
	{Logical, true, "4d000018b6010000000003540a1870000000000178"},
	{StreamStop, true, "45"},
	{StreamAbort, false, "41000018b6000018b7"},
	{StreamCommit, false, "63000018b600000000000354ebe8000000000354ec60000306f1e146eed6"},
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
		if err := m.decode(frame, r.inBlock); err != nil || m.Kind != r.kind {
			f.Fatalf("a message %c is read as %c: %v", r.kind, m.Kind, err)
		}
		f.Add(frame, r.inBlock)
	}
	f.Fuzz(func(t *testing.T, frame []byte, inBlock bool) {
		var m Message
		if m.decode(frame, inBlock) != nil || m.Kind == Other {
			return
		}
		n := len(frame)
		if m.decode(frame[:n-1], inBlock) == nil {
			t.Error("the frame is accepted without its last byte")
		}
		if m.decode(append(frame[:n:n], 0), inBlock) == nil {
			t.Error("the frame is accepted with another byte")
		}
	})
}
