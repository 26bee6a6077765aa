package compute

import (
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// Job is a planned batch: everything that its result depends on, other than its records and the batches before it.
type Job struct {
	*batch.Batch
	Record     *Record            // nil unless the batch reruns a recorded one
	HeldSinks  []string           // as in txstate.Entry
	Skipped    []txstate.Location // likewise
	Uncombined []string           // likewise
	Deleted    []txstate.Deletion // likewise
	Lookups    EarlierLookups     // of schemas, if the batch has been computed before
	Suspended  *runaway.Set       // the operators that it skips
	Tables     []any              // the static tables, indexed like Plan.Statics
	Versions   []*TableVersion    // the versions from which Tables were built
	Contents   []*TableVersion    // the table versions that this batch is the first to use
	Answers    *calls.Batch       // nil without calls, and on the slots of a cluster
	Peeks      *PeekLog           // nil if peeks are not shown
	IsReplayed bool               // it is part of a replay or a fill
	Amending   bool               // Record has refusals that are not durable yet
	Runner     Runner             // runs its tasks; nil for this process
	Space      *spill.Space       // takes what does not fit in memory; nil without a limit

	early *earlyRun // set in the copy of a job for an exchange that starts before its turn
}

// Record is the ledger entry of a batch that has been computed before.
type Record struct {
	txstate.Entry
	// Foreign is set if another build or plan text recorded the batch. It is the error to report if the batch now
	// produces a different result.
	Foreign error
	// Earlier is set if an earlier release has recorded the batch, until this one has accepted its result.
	Earlier bool
	// Incomparable is set if the digests of states and sinks follow other formulas than today's. See Job.Adopts.
	Incomparable bool
	// HasUnorderedColumns is set if the batch was planned by a release that read files with different columns concurrently.
	HasUnorderedColumns bool
	// DeliveredTo names the sinks that had received the batch when this run began.
	DeliveredTo []string

	group   sync.Once
	grouped map[Outlet][]txstate.Refusal // see outlets
}

// clockOf is the clock of an operator's timers or of a state's windows. before holds the previous batch's watermarks.
func (j *Job) clockOf(st *plan.State, before *watermark.Times) int64 {
	if st.Clock == plan.ClockBatch {
		return st.BatchClock(j.Time, j.HeldClocks)
	}
	if st.Clock == plan.ClockRead {
		return j.ReadThrough
	}
	return before.Clock(st)
}

func (j *Job) showPeeks(shards []shardOutput) {
	for i := range shards {
		if j.early != nil {
			j.early.peeked = append(j.early.peeked, shards[i].peeked...)
		} else {
			j.Peeks.Show(shards[i].peeked)
		}
	}
}
