package exec

import (
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// job is a planned batch: everything that its result depends on, other than its records and the batches before it.
type job struct {
	*batch.Batch
	semantics txstate.Semantics
	record    *record    // nil unless the batch reruns a recorded one
	tables    []any      // the static tables, as Plan.Statics
	versions  []*content // what they are built from
	contents  []*content // the table versions that this batch is the first to use
	peeks     *peekLog   // nil if peeks are not shown
	amending  bool       // record has refusals that are not durable yet
	runner    runner     // runs its tasks; nil for this process
}

// record is the ledger entry of a batch that has been computed before.
type record struct {
	txstate.Entry
	// foreign is set if another build or plan text recorded the batch. It is the error to report if the batch now
	// produces a different result.
	foreign error

	group   sync.Once
	grouped map[outlet][]txstate.Refusal // see outlets
}

// clockOf is the clock of an operator's timers or of a state's windows. before holds the previous batch's watermarks.
func (j *job) clockOf(st *plan.State, before *times) int64 {
	if st.Clock == plan.ClockBatch {
		return j.Time.UnixNano()
	}
	return before.least(st.TimeSources)
}
