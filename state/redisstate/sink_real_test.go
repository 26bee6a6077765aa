//go:build realredis

package redisstate

import (
	"maps"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
)

func TestSinkAppliesTheLastRecordOfEachKey(t *testing.T) {
	t.Run("in memory", func(t *testing.T) {
		appliesTheLastRecord(t, func(out *sink.Output) *sink.Output { return out })
	})
	t.Run("streamed", func(t *testing.T) {
		appliesTheLastRecord(t, func(out *sink.Output) *sink.Output {
			streamed := *out
			streamed.Parts = nil
			streamed.Stream = sink.NewStream(func(yield func(sink.Part) bool) error {
				out.Pieces()(yield)
				return nil
			})
			return &streamed
		})
	})
}

func appliesTheLastRecord(t *testing.T, present func(*sink.Output) *sink.Output) {
	type row struct {
		Name codec.Null[string]
		N    int
	}
	ctx, at := t.Context(), newPlace(t, Plain)
	target := Rows[row](at.store, "name")
	remove, err := target.DeleteEncoder()
	if err != nil {
		t.Fatal(err)
	}
	record := func(encode func(row, *sink.Record) error, name string, n int) (r sink.Record) {
		if err := encode(row{codec.Null[string]{V: name, Valid: name != ""}, n}, &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	a, b := "a", "b"
	out := &sink.Output{Txid: 1, Epoch: 1, Chain: 7, Parts: []sink.Part{
		{Records: []sink.Record{record(remove, a, 1), record(target.Encode, b, 2)}},
		{Records: []sink.Record{record(target.Encode, a, 3), record(remove, b, 2), record(target.Encode, "", 4)}},
	}}
	s, err := target.Open("p", "out", emitter.Env{})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(ctx)
	if !sink.Streams(s) {
		t.Fatal("the sink takes no stream")
	}
	if _, err := s.Claim(ctx, 1); err != nil {
		t.Fatal(err)
	}
	if refused, err := s.(sink.Screener).Screen(ctx, present(out), 10); err != nil || len(refused) != 1 || refused[0].Index != 4 {
		t.Fatalf("refused %v (%v), want the row without a key", refused, err)
	}
	out.Parts[1].Records = out.Parts[1].Records[:2]
	if err := s.Prepare(ctx, present(out)); err != nil {
		t.Fatal(err)
	}
	if err := s.Commit(ctx); err != nil {
		t.Fatal(err)
	}
	if got, err := at.values(ctx); err != nil || !maps.Equal(got, map[string]string{"a": "3"}) {
		t.Errorf("the hash holds %v (%v)", got, err)
	}
	if p, err := s.Claim(ctx, 2); err != nil || p != (sink.Progress{Txid: 1, Epoch: 2, Chain: 7}) {
		t.Errorf("progress %+v (%v)", p, err)
	}
}
