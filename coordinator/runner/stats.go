package runner

import (
	"time"

	"github.com/tridentd/tridentd/coordinator"
)

// Call is a running call of the Executor.
type Call struct {
	Op    string // "plan", "process", "record", "commit" or "reopen"
	Batch string // which batches, in words; empty for reopen
	Since time.Time
}

// Stats describes the current state of a run.
type Stats struct {
	coordinator.Stats
	// LastFailure is the latest failure, even if the run has recovered from it; nil if there was none. Alert on Failing
	// instead.
	LastFailure *coordinator.Failure
	// Calls lists the running calls, in the order in which they began.
	Calls []Call
}

// Stats may be called at any time from any goroutine.
func (r *Runner) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	st := Stats{Stats: r.machine.Stats()}
	if r.last != nil {
		f := *r.last
		st.LastFailure = &f
	}
	for _, c := range r.calls {
		st.Calls = append(st.Calls, *c)
	}
	return st
}
