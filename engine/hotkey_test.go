//go:build unix

package engine_test

import (
	"fmt"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/window"
)

// BenchmarkHotKey reports how much more CPU time ten times the rows of one key take, in batches of 1,000.
func BenchmarkHotKey(b *testing.B) {
	const year = 365 * 24 * time.Hour
	list := agg.CollectOf("rows", func(v string) string { return v })
	lists := func(w window.Windows) func(engine.Stream[string]) {
		return func(in engine.Stream[string]) {
			lists := engine.Aggregate(engine.GroupByWindow(in, w, initial, "k"), "lists", list)
			type closed = engine.Result[string, []string]
			byKey := engine.GroupBy(engine.Closed[[]string](lists), func(r closed) string { return r.Key })
			engine.Aggregate(byKey, "n", agg.Count[closed]("n"))
		}
	}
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
		{"collect in a window", lists(window.Tumbling(year))},
		{"collect in a session", lists(window.Session(time.Minute))},
		{"collect in a count window", lists(window.Count(1e6))},
		{"collect with a TTL", func(in engine.Stream[string]) {
			engine.Aggregate(engine.GroupBy(in, initial, "k"), "lists", list).TTL(year)
		}},
		{"collect and a float sum", func(in engine.Stream[string]) {
			engine.Aggregate(engine.GroupBy(in, initial, "k"), "lists", listsAndSum)
		}},
	} {
		b.Run(c.name, func(b *testing.B) {
			var took [2]time.Duration
			for b.Loop() {
				for i, batches := range [...]int{20, 200} {
					steps := make([]scripted.Step, batches)
					for n := range steps {
						records := make([]batch.Record, 1000)
						for row := range records {
							records[row].Value = fmt.Append(nil, "k@", 2*(1000*n+row))
						}
						steps[n].Records = map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: records}
					}
					p := engine.New("test")
					c.build(timedWords(p, "in", 0))
					took[i] += cpuOfRun(b, p, append(steps, scripted.Step{Watermark: time.Unix(0, 0).Add(2 * year)}))
				}
			}
			b.ReportMetric(float64(took[1])/float64(took[0]), "times")
		})
	}
}

// cpuOfRun returns the CPU time of some batches.
func cpuOfRun(b *testing.B, p *engine.Pipeline, steps []scripted.Step) time.Duration {
	cpu := func() time.Duration {
		var u syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
			b.Fatal(err)
		}
		return time.Duration(u.Utime.Nano() + u.Stime.Nano())
	}
	pl, in := scriptedRun(b, p, steps)
	db, err := scripted.OpenMemory(b.Context(), pl)
	if err != nil {
		b.Fatal(err)
	}
	defer db.Close()
	runtime.GC()
	began := cpu()
	if err := in.Run(b.Context(), pl, db, scripted.Circumstances{Pending: 2}); err != nil {
		b.Fatal(err)
	}
	return cpu() - began
}
