package runner

import (
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// A small batch costs nearly as much with one change as with ten. Under a steady stream it therefore pays to let input
// collect for a moment, which databases call group commit. docs/adr/0045-group-commit.md gives the reasons for these
// values.
const (
	// spacing is the time from the start of one batch to that of the next, and so the longest wait of any input.
	spacing = 7 * time.Millisecond
	// cheap is the processing time below which a batch needs no spacing.
	cheap = 150 * time.Microsecond
	// burst is how far batches may get ahead of the schedule that spacing sets before new input has to wait.
	burst = 4 * spacing
	// streamBatches is the number of batches for which the input counts as a steady stream. The count starts when input
	// arrives while a batch is in flight.
	streamBatches = 16
	// manyRecords is the size from which a batch needs no spacing, because its fixed cost no longer matters.
	manyRecords = 1000
)

// pacer decides how long new input waits before it is reported to the machine. A backlog is not affected, because the
// machine plans again after every batch that it finds.
//
// Only Run's goroutine uses a pacer, except for processed.
type pacer struct {
	processing atomic.Int64 // how long the latest call of Process took
	// spacedUntil is the time at which the next batch would start if the interval spacing had been kept between the
	// starts of all earlier batches.
	spacedUntil time.Time
	// streaming counts down from streamBatches. At zero, the writer may be waiting for each commit before it sends more,
	// and a wait would collect nothing.
	streaming int
}

// processed notes how long a call of Process took.
func (p *pacer) processed(took time.Duration) { p.processing.Store(int64(took)) }

// started notes that a batch has been planned. It is expected to take as long as the last one.
func (p *pacer) started(now time.Time, b *batch.Batch) {
	var records int64
	for _, r := range b.Ranges {
		records += r.End - r.Start
	}
	if records >= manyRecords {
		p.spacedUntil = now
		return
	}
	p.streaming = max(p.streaming-1, 0)
	if time.Duration(p.processing.Load()) >= cheap {
		ahead := min(max(p.spacedUntil.Sub(now), 0), burst)
		p.spacedUntil = now.Add(ahead + spacing)
	}
}

// arrived returns how long input that has just arrived should wait. busy says that a planned batch is in flight.
func (p *pacer) arrived(now time.Time, busy bool) time.Duration {
	if busy {
		p.streaming = streamBatches
	}
	ahead := p.spacedUntil.Sub(now)
	if p.streaming == 0 || ahead <= burst {
		return 0
	}
	return min(ahead-burst, spacing) // the clock may have been set back
}
