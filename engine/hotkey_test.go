package engine_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/window"
)

// BenchmarkHotKey reports how much longer ten times the rows of one key take, in batches of 1,000.
func BenchmarkHotKey(b *testing.B) {
	const year = 365 * 24 * time.Hour
	list := agg.CollectOf("rows", func(v string) string { return v })
	for _, c := range []struct {
		name  string
		build func(in engine.Stream[string])
	}{
		{"join", func(in engine.Stream[string]) {
			first := in.Filter(func(s string) bool { return s == "k@0" })
			engine.Aggregate(engine.GroupBy(engine.Join(in, first, year, initial, initial, sum), all), "n", agg.Count[string]("n"))
		}},
		{"sessions", func(in engine.Stream[string]) {
			engine.Aggregate(engine.GroupByWindow(in, window.Session(time.Second), initial, "k"), "n", agg.Count[string]("n"))
		}},
		{"collect", func(in engine.Stream[string]) { collect(in, "lists", initial) }},
		{"collect in a window", func(in engine.Stream[string]) {
			lists := engine.Aggregate(engine.GroupByWindow(in, window.Tumbling(year), initial, "k"), "lists", list)
			type closed = engine.Result[string, []string]
			byKey := engine.GroupBy(engine.Closed[[]string](lists), func(r closed) string { return r.Key })
			engine.Aggregate(byKey, "n", agg.Count[closed]("n"))
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, batches := range [...]int{20, 200} {
					in := make([]enginetest.Input, batches)
					for n := range in {
						in[n] = enginetest.Input{}
						for row := range 1000 {
							in[n]["in"] = append(in[n]["in"], fmt.Sprint("k@", 2*(1000*n+row)))
						}
					}
					p := engine.New("test")
					c.build(timedWords(p, "in", 0))
					began := time.Now()
					enginetest.Run(b, p, append(in, enginetest.AdvanceTo(time.Unix(0, 0).Add(2*year)))...)
					took[i] += time.Since(began)
				}
			}
			b.ReportMetric(float64(took[1])/float64(took[0]), "times")
		})
	}
}
