//go:build realkafka

package kafkasink

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/sink"
)

// TestPlain sends batches without transactions. One whose process died before the store had committed it is there again, whole and in the same
// partitions.
func TestPlain(t *testing.T) {
	k := testenv.Kafka(t)
	p := newTopic(t, k, 3)
	p.cfg.Plain = true
	out := func(txid batch.Txid) *sink.Output {
		o := &sink.Output{Txid: txid, Epoch: 1, Chain: uint64(txid), Parts: []sink.Part{{}}}
		for _, key := range []string{"a", "b", "c", ""} {
			r := sink.Record{Value: []byte{byte('0' + txid)}, Timestamp: 1000}
			if key != "" {
				r.Key = []byte(key)
			}
			o.Parts[0].Records = append(o.Parts[0].Records, r)
		}
		return o
	}
	var store sink.Progress // as a pipeline's store would know it
	for _, txid := range []batch.Txid{1, 2, 2, 3} {
		s, err := NewPlain(p.cfg)
		if err != nil {
			t.Fatal(err)
		}
		s.Recall(store)
		if got, err := s.Claim(t.Context(), 1); err != nil || got.Txid != store.Txid {
			t.Fatalf("%+v, %v", got, err)
		}
		if err := s.Prepare(t.Context(), out(txid)); err != nil {
			t.Fatal(err)
		}
		if err := s.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		store = sink.Progress{Txid: txid - 1}
	}
	recs, err := p.Records(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]int{}
	for _, r := range recs {
		seen[string(r.Key)+string(r.Value)]++
	}
	for _, key := range []string{"a", "b", "c", ""} {
		for value, want := range map[string]int{"1": 1, "2": 2, "3": 1} {
			if seen[key+value] != want {
				t.Errorf("record %q of batch %s is there %d times, want %d", key, value, seen[key+value], want)
			}
		}
	}
	found := Check(t.Context(), p.cfg)
	if last := found[len(found)-1]; last.Text != "sends without transactions: at least once" {
		t.Errorf("%+v", found)
	}
	missing := p.cfg
	missing.Topic += "-nowhere"
	s, err := NewPlain(missing)
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Prepare(t.Context(), out(1)); err != nil {
		t.Fatal(err)
	}
	if err := s.Commit(t.Context()); batch.KindOf(err) != batch.Permanent || batch.CodeOf(err) != batch.CodeTopicMissing {
		t.Errorf("a topic that isn't there: %v", err)
	}
}
