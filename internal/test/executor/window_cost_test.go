//go:build !race && !invariants

// The race detector empties pools at random, and the checks of invariants read all windows.

package executor

import (
	"cmp"
	"fmt"
	"runtime"
	"testing"
	"time"
)

// This file compares small batches with the same batches in a pipeline that has many more windows.

// windowLoad is a view of the table clicks, and the rows that precede the batches that are measured.
type windowLoad struct {
	view      string
	retention string // seven days if it is empty
	past      []time.Time
	future    []time.Time // they follow the first batch, whose early results are not held back
}

var liveStart, farAhead = clock0.AddDate(0, -1, 0), clock0.AddDate(10, 0, 0)

// spaced returns n times that are a step apart.
func spaced(first time.Time, n int, step time.Duration) (times []time.Time) {
	for i := range n {
		times = append(times, first.Add(time.Duration(i)*step))
	}
	return times
}

func hopView(options, size string) string {
	return fmt.Sprintf("WITH (%s) AS SELECT window_end, k, count(*) FROM clicks, hop(at, interval '1 minute', interval '%s') GROUP BY 1, 2",
		options, size)
}

func tumbleView(options string) string {
	return fmt.Sprintf("WITH (%s) AS SELECT window_end, k, count(*) FROM clicks, tumble(at, interval '1 minute') GROUP BY 1, 2", options)
}

const (
	updates      = "emit = 'updates'"
	final        = "emit = 'final'"
	corrected    = "allowed_lateness = '30d'"
	heldSessions = "WITH (emit = 'updates', early_results = '1d') AS SELECT k, since, count(*) " +
		"FROM (SELECT k, session_start(at, interval '1 second') OVER (PARTITION BY k) AS since FROM clicks) s GROUP BY 1, 2"
)

var (
	pastWeek   = spaced(liveStart, 7*24*60, -time.Minute)
	futureWeek = spaced(farAhead, 7*24*60, time.Minute)
	futureDays = spaced(farAhead, 40, 24*time.Hour)
)

var windowLoads = []struct {
	name      string
	few, many windowLoad
}{
	{"closed", windowLoad{view: tumbleView(final)}, windowLoad{view: tumbleView(final), past: pastWeek}},
	{"ended", windowLoad{view: tumbleView(corrected)}, windowLoad{view: tumbleView(corrected), past: pastWeek}},
	{"future", windowLoad{view: hopView(final, "6 hours")}, windowLoad{view: hopView(final, "6 hours"), future: futureDays}},
	{"overlapping", windowLoad{view: hopView(final, "10 minutes")}, windowLoad{view: hopView(final, "6 days")}},
	{
		"dropping",
		windowLoad{view: tumbleView(updates), retention: "5s"},
		windowLoad{view: tumbleView(updates), retention: "5s", future: futureWeek},
	},
	{"early", windowLoad{view: heldSessions}, windowLoad{view: heldSessions, future: futureWeek}},
}

// start processes the rows of the load, and enough batches for their cost to settle. It returns a function that runs one
// more batch. Every third one opens a window, and closes another.
func (l windowLoad) start(tb testing.TB) (runBatch func()) {
	s := newStepper(tb, parsed(tb, "windows.sql", `SET window_retention = '`+cmp.Or(l.retention, "7d")+`';
CREATE TABLE clicks (k bigint, at timestamptz)
  WITH (connector = 'file', paths = 'rows.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE MATERIALIZED VIEW counts `+l.view), frozenClock)
	click := func(k int, at time.Time) {
		s.topics["clicks"].add(0, fmt.Sprintf(`{"k":%d,"at":%q}`, k, at.Format(time.RFC3339)))
	}
	for _, at := range l.past {
		click(0, at)
	}
	now := liveStart
	runBatch = func() {
		for k := range 10 {
			click(k, now)
		}
		now = now.Add(20 * time.Second)
		s.step()
	}
	runBatch()
	for _, at := range l.future {
		click(0, at)
	}
	runBatch()
	// Pebble sorts the range deletions of its memtable again after each new one. The flush gives all loads the same number.
	if err := s.db.Flush(tb.Context()); err != nil {
		tb.Fatal(err)
	}
	for range 60 {
		runBatch()
	}
	if s.last.Counts.Read != 10 || s.last.Counts.Late > 0 {
		tb.Fatalf("a batch has the counts %+v", s.last.Counts)
	}
	return runBatch
}

// allocatedBytes returns the least that three batches in a row allocate.
func (l windowLoad) allocatedBytes(t *testing.T) uint64 {
	runBatch := l.start(t)
	least := ^uint64(0)
	for range 10 {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for range 3 {
			runBatch()
		}
		runtime.ReadMemStats(&after)
		least = min(least, after.TotalAlloc-before.TotalAlloc)
	}
	return least
}

func TestSmallBatchAllocatesLittleForOtherWindows(t *testing.T) {
	for _, load := range windowLoads {
		t.Run(load.name, func(t *testing.T) {
			few, many := load.few.allocatedBytes(t), load.many.allocatedBytes(t)
			t.Logf("%d bytes; with many windows, %d", few, many)
			if many > few*3/2 {
				t.Error("other windows make a small batch allocate more")
			}
		})
	}
}
