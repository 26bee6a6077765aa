package fill

import (
	"context"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/internal/base/effort"
)

// A fill reads, computes and causes compactions at the same time, and goroutines have no priorities. On few cores, each
// of a batch's many short stages then waits to be scheduled, and the delay makes the next batch larger. So the fill
// regularly lets other goroutines run, and stops while a batch is late.

const (
	// lateBatch is the age at which a batch in flight is late.
	lateBatch = 50 * time.Millisecond
	// yieldRows is how many rows a fill reads between two checks, and yieldPoll how long it waits between two.
	yieldRows = 512
	yieldPoll = 5 * time.Millisecond
	// A fill earns a second of waiting for each workPerWait seconds of work, so that it ends during a backlog too. It can
	// save up maxCredit.
	workPerWait = 2
	maxCredit   = 2 * time.Second
	// If a batch still computes at the age overdueBatch, waiting for it costs only 1/overdueDiscount as much credit. One
	// that reads from disk hardly advances while the fill works, because it must wait for a core again after each read.
	overdueBatch    = 500 * time.Millisecond
	overdueDiscount = 4
)

// Yielder makes a fill wait for late batches. A nil Yielder never waits.
type Yielder struct {
	// BatchAge returns the age of the oldest batch in flight, or 0 if there is none.
	BatchAge func() time.Duration
	// BatchComputes reports whether that batch is being computed, as opposed to waiting for a sink or its commit.
	BatchComputes func() bool

	rows   int         // only the goroutine that reads the pieces uses it
	urgent atomic.Bool // the fill is not catching up, and no longer yields

	mu              sync.Mutex // guards the rest; held while waiting, so that all goroutines of the fill wait together
	resumed         time.Time
	credit          time.Duration
	keepsCoresUntil time.Time
}

// row is called for each row of a piece.
func (y *Yielder) row() {
	if y == nil {
		return
	}
	y.rows++
	if y.rows%yieldRows == 0 {
		y.yield()
	}
}

// pacing returns a context in which the fill's own batches yield.
func (y *Yielder) pacing(ctx context.Context) context.Context {
	if y == nil {
		return ctx
	}
	return effort.WithPause(ctx, y.yield)
}

// batchAge is BatchAge, or 0 for a nil Yielder.
func (y *Yielder) batchAge() time.Duration {
	if y == nil {
		return 0
	}
	return y.BatchAge()
}

// insist ends all yielding.
func (y *Yielder) insist() {
	if y != nil {
		y.urgent.Store(true)
	}
}

// yield is safe for concurrent use.
func (y *Yielder) yield() {
	if y == nil || y.urgent.Load() || !y.awaitBatches() {
		return
	}
	began := time.Now() // clock: no result depends on the schedule
	runtime.Gosched()
	now := time.Now() // clock: likewise
	y.mu.Lock()
	defer y.mu.Unlock()
	y.keepsCoresUntil = now.Add(now.Sub(began)) // otherwise busy goroutines would starve the fill
}

// awaitBatches waits while a batch is late and the credit lasts. It reports whether other goroutines are due a turn.
func (y *Yielder) awaitBatches() bool {
	y.mu.Lock()
	defer y.mu.Unlock()
	began := time.Now() // clock: no result depends on when rows are read
	if !y.resumed.IsZero() {
		y.credit = min(y.credit+began.Sub(y.resumed)/workPerWait, maxCredit)
	}
	y.resumed = began
	for y.credit > 0 {
		age := y.BatchAge()
		if age < lateBatch {
			break
		}
		time.Sleep(yieldPoll) // clock: no result depends on the wait
		now := time.Now()     // clock: likewise
		cost := now.Sub(y.resumed)
		if age >= overdueBatch && y.BatchComputes() {
			cost /= overdueDiscount
		}
		y.credit -= cost
		y.resumed = now
	}
	return y.resumed.After(y.keepsCoresUntil)
}
