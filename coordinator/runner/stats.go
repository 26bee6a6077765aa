package runner

import (
	"fmt"
	"strings"
	"time"

	"github.com/tridentd/tridentd/coordinator"
)

// Call is a running call of the Executor.
type Call struct {
	Op    string // "plan", "process", "record", "commit" or "reopen"
	Batch string // which batches, in words; empty for reopen
	Since time.Time
}

// call is a Call whose description is made only on request.
type call struct {
	op      string
	flights []*flight
	since   time.Time
}

// batches returns Call.Batch.
func (c *call) batches() string {
	ids := make([]string, len(c.flights))
	for i, f := range c.flights {
		ids[i] = fmt.Sprintf("txid %d attempt %s", f.id.Txid, f.id.Attempt)
	}
	return strings.Join(ids, ", ")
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

// Stats returns the current state of the run. It may be called at any time from any goroutine.
func (r *Runner) Stats() Stats {
	r.mu.Lock()
	defer r.mu.Unlock()
	st := Stats{Stats: r.machine.Stats()}
	if r.last != nil {
		f := *r.last
		st.LastFailure = &f
	}
	for _, c := range r.calls {
		st.Calls = append(st.Calls, Call{Op: c.op, Batch: c.batches(), Since: c.since})
	}
	return st
}
