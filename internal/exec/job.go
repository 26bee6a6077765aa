package exec

import (
	"slices"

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
	contents  []*content // the table versions that this batch is the first to use
	peeks     *peekLog   // nil if peeks are not shown
}

// record is the ledger entry of a batch that has been computed before.
type record struct {
	txstate.Entry
	// foreign is set if another build or plan text recorded the batch. It is the error to report if the batch now
	// produces a different result.
	foreign error
}

// checkAgainstRecord lets a batch from another build or plan text commit only with the digests that were recorded,
// because a target may already hold its output.
func (j *job) checkAgainstRecord(res *result) error {
	if j.record == nil || j.record.foreign == nil {
		return nil
	}
	if !slices.Equal(j.record.States, res.stateDigests()) || j.record.Counts != res.counts {
		return j.record.foreign
	}
	return nil
}

// clockOf is the clock of an operator's timers or of a state's windows. before holds the previous batch's watermarks.
func (j *job) clockOf(st *plan.State, before *times) int64 {
	if st.Clock == plan.ClockBatch {
		return j.Time.UnixNano()
	}
	return before.least(st.TimeSources)
}
