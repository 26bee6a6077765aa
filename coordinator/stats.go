package coordinator

import (
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Failure is an error that keeps a batch from committing.
type Failure struct {
	ID
	Phase    Phase // in which it failed
	Err      error
	Kind     batch.Kind
	Code     batch.Code
	Failures uint32    // of this batch so far
	Since    time.Time // time of the first failure
	At       time.Time // time of this failure
}

// Flight is a batch in flight.
type Flight struct {
	ID
	Phase    Phase
	Time     time.Time // its timestamp
	Recorded bool      // its record is durable
}

// Stats describes the machine's current state.
type Stats struct {
	Mode      string // "created", "running", "draining", "stopping" or "stopped"
	Epoch     batch.Epoch
	Committed batch.Txid
	Time      time.Time // timestamp of the last committed batch
	InFlight  []Flight  // in txid order
	Waiting   int       // batches that wait for a retry
	Aborting  int       // Aborts not yet answered
	Reopening bool      // a commit's outcome is unknown
	Attempts  uint64    // attempts planned since Start, of all batches
	// Failing is the latest failure whose batch has not committed since; nil if there is none.
	Failing *Failure
	// BackoffUntil is when the next batch, or reopening the store, is retried; zero if there is no backoff.
	BackoffUntil time.Time
	// Cause is the permanent failure that stops the run; nil if there is none.
	Cause error
}

// Stats returns a copy of the machine's current state.
func (m *Machine) Stats() Stats {
	st := Stats{
		Mode: m.mode.String(), Epoch: m.epoch, Committed: m.committed, Time: m.time,
		InFlight: make([]Flight, 0, m.inFlight), Waiting: len(m.slots) - m.inFlight,
		Aborting: len(m.aborting), Reopening: m.reopening, Attempts: m.attempts,
		Cause: m.cause,
	}
	for _, s := range m.slots[:m.inFlight] {
		st.InFlight = append(st.InFlight, Flight{ID: s.id(), Phase: s.phase, Time: s.batch.Time, Recorded: s.recorded})
	}
	if m.failing != nil {
		f := *m.failing
		st.Failing = &f
	}
	if m.mode == running {
		var until time.Time
		switch {
		case m.reopening && !m.reopenSent:
			until = m.reopenAt
		case m.inFlight < len(m.slots):
			until = m.slots[m.inFlight].notBefore
		}
		if until.After(m.now) {
			st.BackoffUntil = until
		}
	}
	return st
}
