package fill

import "time"

// A fill reads, computes and causes compactions at the same time, and goroutines have no priorities. On few cores, each
// of a batch's many short stages then waits to be scheduled, and the delay makes the next batch larger. So the fill
// stops reading while a batch is late.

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
)

// Yielder makes a fill wait for late batches. It is for one goroutine.
type Yielder struct {
	// BatchAge returns the age of the oldest batch in flight, or 0 if there is none.
	BatchAge func() time.Duration

	rows    int
	resumed time.Time
	credit  time.Duration
}

// row is called for each row that the fill reads. A nil Yielder never waits.
func (y *Yielder) row() {
	if y == nil {
		return
	}
	y.rows++
	if y.rows%yieldRows != 0 {
		return
	}
	began := time.Now() // clock: no result depends on when rows are read
	if !y.resumed.IsZero() {
		y.credit = min(y.credit+began.Sub(y.resumed)/workPerWait, maxCredit)
	}
	y.resumed = began
	for y.resumed.Sub(began) < y.credit && y.BatchAge() >= lateBatch {
		time.Sleep(yieldPoll)  // clock: no result depends on the wait
		y.resumed = time.Now() // clock: likewise
	}
	y.credit -= y.resumed.Sub(began)
}
