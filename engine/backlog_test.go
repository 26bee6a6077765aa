package engine_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/txstate"
)

// largestBatch observes how many records the largest batch has.
type largestBatch struct{ records int64 }

func (*largestBatch) Resumed(batch.Txid)              {}
func (*largestBatch) Begun(batch.Txid, batch.Attempt) {}
func (*largestBatch) Failed(error)                    {}
func (l *largestBatch) Committed(e *txstate.Entry)    { l.records = max(l.records, e.Counts.Read) }

func TestBatchesGrowWhereThatSavesTheSinkWork(t *testing.T) {
	const (
		ordinary = 5000          // records
		total    = 16 * ordinary // the first batches are small, because the sink is not built in
	)
	for _, c := range []struct {
		name   string
		keys   int64
		limits engine.Batching
		want   int64
	}{
		{name: "records combine", keys: 1100, want: 4 * ordinary},
		{name: "records hardly combine", keys: 2000, want: ordinary},
		{name: "few updates", keys: 10, want: ordinary},
		{name: "the user has set a limit", keys: 1100, limits: engine.Batching{MaxBytes: plan.DefaultMaxBytes}, want: ordinary},
	} {
		t.Run(c.name, func(t *testing.T) {
			source := gen.New(gen.Config{
				Count: total, MaxBytes: plan.DefaultMaxBytes / plan.DefaultMaxPending / ordinary,
				Make: func(_ *batch.Rand, _ int32, offset int64, r *batch.Record) {
					r.Value = append(strconv.AppendInt(r.Value, offset%c.keys, 10), strings.Repeat(" ", 64)...)
				},
			})
			p, out := engine.New("test", engine.WithBatching(c.limits)), &sinktest.Memory{}
			byKey := engine.GroupBy(engine.From(p, "in", source, codec.String()), strings.TrimSpace, "key")
			updates := engine.Updates[int64](engine.Aggregate(byKey, "counts", agg.Count[string]("n")))
			text := func(r engine.Result[string, int64]) string { return fmt.Sprint(r.Key, " ", r.Value) }
			engine.To(engine.Map(updates, text), "out", upper{m: out})
			var largest largestBatch
			o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, Observer: &largest}
			if err := engine.Run(t.Context(), p, o); err != nil {
				t.Fatal(err)
			}
			if largest.records/10 != c.want/10 { // the limit in bytes is rounded
				t.Errorf("the largest batch has %d records, want %d", largest.records, c.want)
			}
			records, err := out.Records(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			last := map[string]string{}
			for _, r := range records {
				last[string(r.Key)] = string(r.Value)
			}
			for key := range c.keys {
				if got, want := last[fmt.Sprint(key)], fmt.Sprint(key, (total-key+c.keys-1)/c.keys); got != want {
					t.Fatalf("the last update is %q, want %q", got, want)
				}
			}
		})
	}
}
