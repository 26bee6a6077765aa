package userfuncs

import (
	"fmt"
	"maps"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// BenchmarkAggregates compares the custom aggregates with a built-in one while no function fails.
func BenchmarkAggregates(b *testing.B) {
	type set = map[string]bool
	length := func(s string) int64 { return int64(len(s)) }
	union := agg.Combine("v", func(s string) set { return set{s[:1]: true} }, func(a, b set) set {
		maps.Copy(a, b)
		return a
	})
	for _, c := range []struct {
		name     string
		of       agg.Aggregation[string]
		shuffled bool // after a shuffle, each call is guarded and can be undone
	}{
		{name: "sum", of: agg.SumOf("v", length)},
		{name: "fold", of: agg.Fold("v", func() int64 { return 0 }, func(a int64, s string) int64 { return a + length(s) })},
		{name: "combine", of: agg.Combine("v", length, func(a, b int64) int64 { return a + b })},
		{name: "union", of: union, shuffled: true},
	} {
		for _, keys := range []int64{100, 50_000} {
			b.Run(fmt.Sprint(c.name, "/", keys), func(b *testing.B) {
				p := engine.New("bench", engine.OnBadRecord(engine.Skip), engine.WithBatching(engine.Batching{MaxRecords: 50_000}))
				record := func(_ *batch.Rand, _ int32, n int64, r *batch.Record) {
					r.Value = strconv.AppendInt(r.Value, n%keys, 10)
				}
				s := engine.From(p, "in", gen.New(gen.Config{Count: int64(b.N), Partitions: 2, Make: record}), codec.String())
				if c.shuffled {
					s = s.Shuffle(2)
				}
				engine.Aggregate(engine.GroupBy(s, func(s string) string { return s }), "x", c.of)
				if err := engine.Run(b.Context(), p, engine.Options{DataDir: b.TempDir(), UntilCaughtUp: true}); err != nil {
					b.Fatal(err)
				}
			})
		}
	}
}
