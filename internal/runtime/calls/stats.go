package calls

import (
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
)

const (
	// failingAttempts is the number of failures of one request at which a call counts as failing. Occasional failures
	// must not make a pipeline unready: if 5 % of 400 requests a second fail, six in a row occur once in two days.
	failingAttempts = 6
	// logEvery is the least time between two log lines about a call's failures.
	logEvery = 10 * time.Second
)

// Stats describes the requests of one call. Those that were cancelled with their batch are not counted.
type Stats struct {
	Name                       string
	Answered, TimedOut, Failed int64         // requests
	Keys                       int64         // in the answered requests
	Took                       time.Duration // all requests together
	InFlight                   int           // including the requests that wait for a retry
	BatchLimit                 int64         // the most records in the next batch
	// Err is the last error of a request that keeps failing, or nil. Since is when that request first failed.
	Err   error
	Since time.Time
}

// Stats returns the statistics of each call.
func (all Clients) Stats() (stats []Stats) {
	for _, c := range all {
		s := c.tally.get()
		s.Name = c.call.Name
		s.InFlight = len(c.requests)
		s.BatchLimit = c.sizer.limit()
		stats = append(stats, s)
	}
	return stats
}

// streak describes the failures of one request. Only tally.extend modifies it.
type streak struct {
	attempts int
	since    time.Time
	last     error
}

// tally counts requests. It is safe for concurrent use.
type tally struct {
	mu      sync.Mutex // guards the fields below; a leaf
	totals  Stats
	failing []*streak // oldest first
	logged  time.Time
}

func (t *tally) get() Stats {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.totals
	if len(t.failing) > 0 {
		s.Err = t.failing[0].last
		s.Since = t.failing[0].since
	}
	return s
}

func (t *tally) count(keys int, took time.Duration, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.totals.Took += took
	switch {
	case err == nil:
		t.totals.Answered++
		t.totals.Keys += int64(keys)
	case batch.CodeOf(err) == batch.CodeTimeout:
		t.totals.TimedOut++
	default:
		t.totals.Failed++
	}
}

// extend adds a failure to a streak, and reports whether it should be logged.
func (t *tally) extend(s *streak, err error) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at := now()
	s.attempts++
	s.last = err
	switch s.attempts {
	case 1:
		s.since = at
	case failingAttempts:
		t.failing = append(t.failing, s)
	}
	if at.Sub(t.logged) < logEvery {
		return false
	}
	t.logged = at
	return true
}

// forget removes the streak of a request that has ended.
func (t *tally) forget(s *streak) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failing = slices.DeleteFunc(t.failing, func(other *streak) bool { return other == s })
}
