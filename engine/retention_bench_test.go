package engine

import (
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// BenchmarkLedgerCommit is a synced commit of one small batch, behind a minute of them and behind a day.
func BenchmarkLedgerCommit(b *testing.B) {
	const minute, day = 600, 864_000 // batches of 100 ms
	for _, c := range []struct {
		name   string
		before int
		bounds plan.Ledger
	}{{"minute", minute, plan.Ledger{}}, {"day", day, plan.Ledger{}}, {"day, trimmed", day, plan.Ledger{MaxBytes: 2 << 20}}} {
		b.Run(c.name, func(b *testing.B) {
			w := newLedgerWorld(b, c.bounds)
			w.r.every = 0
			for done := 0; done < c.before; done += 500 {
				w.commit(500, 100*time.Millisecond)
				w.pass()
			}
			var longest time.Duration
			n := 0
			b.ReportAllocs()
			for b.Loop() {
				began := time.Now()
				w.commit(1, 100*time.Millisecond)
				longest = max(longest, time.Since(began))
				if n++; n%500 == 0 {
					w.pass()
				}
			}
			b.ReportMetric(float64(longest.Microseconds())/1000, "longest-ms")
			b.ReportMetric(float64(w.r.seen.Bytes)/(1<<20), "ledger-MB")
		})
	}
}
