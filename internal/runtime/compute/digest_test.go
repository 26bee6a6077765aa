package compute

import (
	"bytes"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// TestInputDigestStays holds digests that lie in ledgers: were one to change, their replays would differ.
func TestInputDigestStays(t *testing.T) {
	k, v := []byte("k"), bytes.Repeat([]byte("value"), 14)
	in := newInput()
	for _, c := range []struct {
		rec  batch.Record
		want uint64 // of all up to it
	}{
		{batch.Record{}, 0xa09d44a1eee5b7f3},
		{batch.Record{Offset: 1, Key: []byte{}}, 0x02da8aba13800742},
		{batch.Record{Offset: 2, Value: []byte{}}, 0x00692c60227f347f},
		{batch.Record{Offset: 3, Timestamp: -1, Value: v}, 0x19e670f57745e8b3},
		{batch.Record{Offset: 7, Timestamp: 1764600000001, Key: k, Value: v}, 0x0ff64e297e646537},
		{batch.Record{Offset: 8, Key: k, Headers: []batch.Header{{Key: "a"}, {Key: "b", Value: v}}}, 0xcb2558745c6dae82},
	} {
		in.add([]batch.Record{c.rec})
		if got := in.result().Digest; got != c.want {
			t.Errorf("offset %d: %#016x, want %#016x", c.rec.Offset, got, c.want)
		}
	}
}

// BenchmarkInputDigest digests a chunk of records without keys, of 67 to 70 bytes.
func BenchmarkInputDigest(b *testing.B) {
	recs := make([]batch.Record, 2048)
	for i := range recs {
		recs[i] = batch.Record{Offset: int64(i), Value: make([]byte, 67+i%4)}
	}
	in := newInput()
	b.ReportAllocs()
	for b.Loop() {
		in.add(recs)
	}
	b.ReportMetric(float64(b.Elapsed())/float64(in.n.Records), "ns/record")
}

// The digests are part of the ledger's format.
func TestDigestGolden(t *testing.T) {
	in := newInput()
	in.add([]batch.Record{
		{Offset: 7, Timestamp: 1700000000000, Key: []byte("k"), Value: []byte("v"), Headers: []batch.Header{{Key: "h", Value: []byte("x")}, {Key: "n"}}},
		{Offset: 9, Value: []byte{}},
	})
	got := in.result()
	if want := (batch.Input{Records: 2, Bytes: 3, Digest: 0xdbae6f3035c83bc3}); got != want {
		t.Errorf("input %+v, want %+v (digest %#x)", got, want, got.Digest)
	}
	e := &txstate.Entry{
		Txid: 3, Time: time.UnixMilli(1700000000000), Seed: 5,
		Ranges:  []txstate.RangeEntry{{Range: batch.Range{Partition: batch.Partition{Source: "s", Topic: "t", Number: 1}, Start: 7, End: 10}, Input: got}},
		States:  []txstate.StateDigest{{State: "a", Writes: 2, Digest: 11}},
		Statics: []txstate.StaticVersion{{Name: "tab", Digest: 12}},
	}
	if got, want := Chain(1, e), uint64(0x9498cb3ade676ad4); got != want {
		t.Errorf("chain %#x, want %#x", got, want)
	}
}

func TestDigestTellsNullFromEmptyAndOrder(t *testing.T) {
	of := func(recs ...batch.Record) uint64 {
		in := newInput()
		in.add(recs)
		return in.result().Digest
	}
	null, empty := of(batch.Record{}), of(batch.Record{Value: []byte{}})
	if null == empty {
		t.Error("a null value and an empty one have one digest")
	}
	a, b := batch.Record{Offset: 1, Value: []byte("a")}, batch.Record{Offset: 2, Value: []byte("b")}
	if of(a, b) == of(b, a) {
		t.Error("the order of records doesn't show")
	}
	if of(a) == of(a, a) {
		t.Error("a record read twice doesn't show")
	}
}
