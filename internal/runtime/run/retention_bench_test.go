package run

import (
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
)

// BenchmarkLedgerCommit is a minute's synced commits of small batches behind a day of them. They take turns with those of a new store's first
// minute, so that both have the disk in the same state, and are told as a ratio to these.
func BenchmarkLedgerCommit(b *testing.B) {
	const each, minute, day = 100 * time.Millisecond, 600, 864_000
	timed := func(w *ledgerWorld) float64 {
		began := time.Now()
		w.commit(1, each)
		return float64(time.Since(began).Microseconds())
	}
	for _, c := range []struct {
		name   string
		bounds plan.Ledger
	}{{"whole", plan.Ledger{}}, {"trimmed", plan.Ledger{MaxBytes: 2 << 20}}} {
		b.Run(c.name, func(b *testing.B) {
			old := newLedgerWorld(b, c.bounds)
			old.r.every = 0
			for range day / minute {
				old.commit(minute, each)
				old.pass()
			}
			var first, late []float64
			for b.Loop() {
				young := newLedgerWorld(b, c.bounds)
				for range minute / 2 {
					first, late = append(first, timed(young)), append(late, timed(old))
					late, first = append(late, timed(old)), append(first, timed(young))
				}
				old.pass()
				if err := young.db.Close(); err != nil {
					b.Fatal(err)
				}
			}
			slices.Sort(first)
			slices.Sort(late)
			p50, p99 := len(late)/2, len(late)*99/100
			b.ReportMetric(0, "ns/op") // of a whole minute in two stores
			b.ReportMetric(testing.AllocsPerRun(minute, func() { old.commit(1, each) }), "allocs/commit")
			b.ReportMetric(late[p50], "p50-µs")
			b.ReportMetric(late[p50]/first[p50], "p50/first")
			b.ReportMetric(late[p99]/first[p99], "p99/first")
			b.ReportMetric(float64(old.r.seen.Bytes)/(1<<20), "ledger-MB")
		})
	}
}
