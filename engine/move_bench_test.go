//go:build unix

package engine_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/operate/scripted"
)

// BenchmarkMovingValues reports the CPU time of a count after an operator that moves values between tasks, as a multiple
// of the time without that operator.
func BenchmarkMovingValues(b *testing.B) {
	type stream = engine.Stream[string]
	steps := make([]scripted.Step, 20)
	for n := range steps {
		records := make([]batch.Record, 10000)
		for row := range records {
			records[row].Value = fmt.Append(nil, "k@", row*7919%len(records))
		}
		steps[n].Records = map[batch.Partition][]batch.Record{{Source: "in", Topic: "in"}: records}
	}
	countAfter := func(b *testing.B, operator func(stream) stream) time.Duration {
		p := engine.New("test")
		engine.Aggregate(engine.GroupBy(operator(words(p, "in")), initial, "k"), "n", agg.Count[string]("n"))
		return cpuOfRun(b, p, steps)
	}
	for _, c := range []struct {
		name     string
		operator func(stream) stream
	}{
		{"shuffle", func(s stream) stream { return s.Shuffle(8) }},
		{"sort", func(s stream) stream { return s.BatchSort(strings.Compare) }},
		{"max", func(s stream) stream { return s.BatchMax(strings.Compare) }},
	} {
		b.Run(c.name, func(b *testing.B) {
			var with, without time.Duration
			for b.Loop() {
				with += countAfter(b, c.operator)
				without += countAfter(b, stream.IdentityPartition)
			}
			b.ReportMetric(float64(with)/float64(without), "times")
		})
	}
}
