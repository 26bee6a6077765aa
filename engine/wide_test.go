package engine_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/engine"
)

// One task writes a narrow and then a wide row for each key, and another looks all of them up. Neither may hold them all.
// The test measures the heap, so it does not run in parallel.
func TestTasksHoldFewWideRows(t *testing.T) {
	type row struct {
		ID  int
		Pad string
	}
	const keys, width = 1000, 64 << 10
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before, grown := heap(), map[string]int64{}
	p := engine.New("wide")
	one := gen.New(gen.Config{Count: 1, Partitions: 1, Make: func(_ *batch.Rand, _ int32, _ int64, r *batch.Record) {
		r.Value = append(r.Value, 'x')
	}})
	numbers := engine.FlatMap(engine.From(p, "in", one, codec.String()), func(string) (all []int) {
		for i := range 2 * keys {
			all = append(all, i)
		}
		return all
	})
	rows := engine.Map(numbers, func(i int) row {
		if i == 2*keys-1 {
			grown["Latest"] = heap() - before
		}
		return row{i % keys, strings.Repeat("p", i/keys*width)}
	})
	table := engine.Latest(rows, "rows", func(r row) int { return r.ID })
	widths := engine.Lookup(numbers, table, func(i int) int { return i % keys }, func(i int, r *row) int {
		if i == 2*keys-1 {
			grown["Lookup"] = heap() - before
		}
		return len(r.Pad)
	})
	engine.Aggregate(engine.GroupBy(widths, func(n int) int { return n }), "widths", agg.Count[int]("n"))
	o := engine.Options{DataDir: t.TempDir(), UntilCaughtUp: true, MemoryLimit: engine.MinMemoryLimit}
	if err := engine.Run(t.Context(), p, o); err != nil {
		t.Fatal(err)
	}
	for _, step := range []string{"Latest", "Lookup"} {
		if bytes, measured := grown[step]; !measured || bytes > keys*width*3/4 {
			t.Errorf("the heap has grown by %d MiB at the last row of %s (measured: %t)", bytes>>20, step, measured)
		}
	}
}
