package coordinator

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// Phase is the stage that a batch has reached.
type Phase uint8

// The phases in their order. PhaseWaiting and PhaseProcessed have no call outstanding.
const (
	PhaseWaiting    Phase = iota // waits for a retry; not in flight
	PhasePlanning                // Begin is outstanding
	PhaseProcessing              // Process is outstanding
	PhaseProcessed               // waits for the record, or for its turn to commit
	PhaseRecording               // Record is outstanding
	PhaseCommitting              // Commit is outstanding
	PhaseUnknown                 // the outcome of its commit is unknown until Reopen is answered
)

var phaseNames = [...]string{"waiting", "planning", "processing", "processed", "recording", "committing", "unknown"}

func (p Phase) String() string {
	if int(p) < len(phaseNames) {
		return phaseNames[p]
	}
	return fmt.Sprintf("phase(%d)", uint8(p))
}

// slot is what the machine knows of one txid above the last committed.
type slot struct {
	batch batch.Batch // its Attempt is the latest one that has begun
	phase Phase
	// fixed is true if the batch's ranges can no longer change, because their record is durable or may be.
	fixed bool
	// recorded is true if the record is durable. It implies fixed.
	recorded bool

	began     time.Time // when the latest attempt began
	deadline  time.Time // of the present attempt's calls; zero if there is none
	notBefore time.Time // end of the backoff

	failures uint32 // not counting attempts that were dropped because an earlier batch failed
	since    time.Time
}

func (s *slot) id() ID { return ID{s.batch.Txid, s.batch.Attempt} }

// timed reports whether batch.Time is valid: the current attempt was planned with it, or the ranges are settled. A
// batch that waits to be replanned has no timestamp.
func (s *slot) timed() bool { return s.fixed || s.phase > PhasePlanning }

// ready reports whether the batch can commit as soon as it is its turn.
func (s *slot) ready(outside bool) bool {
	return s.phase == PhaseProcessed && (s.recorded || !outside)
}
