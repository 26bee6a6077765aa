package exec

import (
	"bytes"
	"testing"

	"github.com/tridentd/tridentd/batch"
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
