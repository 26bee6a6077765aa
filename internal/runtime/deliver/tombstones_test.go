package deliver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/sink"
)

// topicWriter is a sink whose default topic is t.
type topicWriter struct {
	sink.Sink
	sinkport.Port
	sinkport.Producer
}

func (*topicWriter) Topics() sinkport.Topics { return sinkport.Topics{Default: "t"} }

func (*topicWriter) KeyPrefix(context.Context) ([]byte, error) { return nil, nil }

func newTopicTarget(name string) *target {
	w := new(topicWriter)
	w.Port = sinkport.New(w, w)
	return &target{Sink: w, name: name}
}

func randomRecords(random *rand.Rand, n int) *sink.Output {
	records := make([]sink.Record, n)
	for i := range records {
		records[i] = sink.Record{
			Offset: int64(i), Topic: []string{"", "t", "other"}[random.IntN(3)],
			Key: fmt.Append(nil, random.IntN(n/4)), Value: [][]byte{nil, {1}}[random.IntN(2)],
		}
	}
	return &sink.Output{Count: int64(n), Parts: []sink.Part{{Records: records[:n/2]}, {Records: records[n/2:]}}}
}

func TestTombstonesAreDroppedInMemoryAndOnDisk(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	own := randomRecords(random, 20_000)
	other := randomRecords(random, 20_000)
	keyOf := func(r *sink.Record) string { return fmt.Sprint(r.Topic == "other", r.Key) }
	live := map[string]bool{}
	for _, r := range other.All() {
		live[keyOf(r)] = r.Value != nil
	}
	var want []sink.Refusal // the records that stay, by their computed positions
	for _, r := range own.All() {
		if r.Value != nil || !live[keyOf(r)] {
			want = append(want, sink.Refusal{Index: int(r.Offset)})
		}
	}
	dir := t.TempDir()
	pool := spill.NewPool(spill.Limits{Budget: 64 << 10}, 1, func() (spill.File, error) { return os.CreateTemp(dir, "") })
	defer pool.Close()
	for _, space := range []*spill.Space{nil, pool.NewSpace()} {
		c := &Targets{sinks: []*target{newTopicTarget("a"), newTopicTarget("b")}}
		c.cfg.Plan = new(plan.Plan)
		c.cfg.Plan.SinkTraits = map[string]plan.SinkTraits{"a": {Rows: "rows"}}
		c.sinks[0].siblings = c.sinks[1:]
		d := delivery{target: c.sinks[0], out: own}
		res := &compute.Result{Job: &compute.Job{Space: space}, Outputs: []*sink.Output{own, other}}
		if err := c.correctTombstones(t.Context(), &d, res); err != nil {
			t.Fatal(err)
		}
		var got, refused []sink.Refusal
		for _, r := range d.out.All() {
			got = append(got, sink.Refusal{Index: int(r.Offset)})
			refused = append(refused, sink.Refusal{Index: len(refused)})
		}
		if streams := d.out.Stream != nil; !slices.Equal(got, want) || streams != (space != nil) {
			t.Errorf("%d records stay, want %d; streamed: %t", len(got), len(want), streams)
		}
		if refused, err := d.correction.inComputed(refused); err != nil || !slices.Equal(refused, want) {
			t.Errorf("refusals do not lead back to their records: %v", err)
		}
	}
}
