package exec

import (
	"cmp"
	"errors"
	"fmt"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// A batch overflows if what it cannot spill does not fit in memory. A cluster then plans it again with fewer records,
// which is possible until its ranges are recorded. Any pipeline does so if a batch has too many keys for a call, or
// too much output for a target.

const (
	// shrinkFactor divides the ranges of a batch that has overflowed.
	shrinkFactor = 4
	// calmBatches is the number of commits after which ranges may double.
	calmBatches = 16
	// recordedRetries is how often a recorded batch that overflows is retried, while further workers may be starting.
	// With the default backoff, that takes about two minutes.
	recordedRetries = 12
)

// overflows holds what the master has learned from such batches. It is safe for concurrent use.
type overflows struct {
	mu      sync.Mutex // guards the fields below; a leaf
	records int64      // the most records in a range; 0 for no limit
	calm    int        // the number of commits since records was set
	retries int        // the retries of a recorded batch, since the last commit
}

func (o *overflows) limit() int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.records
}

// shrink lowers the limit after an overflow of ranges with up to this many records.
func (o *overflows) shrink(records int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	fewer := max(records/shrinkFactor, 1)
	o.records = min(fewer, cmp.Or(o.records, fewer))
	o.calm = 0
}

// retry counts an overflow of a recorded batch, and reports whether it gets another attempt.
func (o *overflows) retry() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.retries++
	return o.retries <= recordedRetries
}

// noteCommit raises the limit step by step, and removes it once ranges no longer reach it.
func (o *overflows) noteCommit(b *batch.Batch) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.retries = 0
	o.calm++
	if o.calm < calmBatches {
		return
	}
	o.calm = 0
	if longestRange(b) < o.records {
		o.records = 0
		return
	}
	o.records *= 2
}

func longestRange(b *batch.Batch) (offsets int64) {
	for _, r := range b.Ranges {
		offsets = max(offsets, r.End-r.Start)
	}
	return offsets
}

// rangeRecords returns the most records that were planned for one range. The range itself is longer if its offsets have
// gaps, or if it completes a source transaction.
func (f *flight) rangeRecords() int64 {
	longest := longestRange(f.job.Batch)
	return min(longest, cmp.Or(f.shrunkTo, longest))
}

func (x *Executor) canShrink(f *flight) bool {
	return x.remote != nil && !f.fixed && f.rangeRecords() > 1
}

// checkOutputFits makes a batch overflow while it can still shrink, if its delivery might do so later.
func (x *Executor) checkOutputFits(f *flight, res *compute.Result) error {
	if !x.canShrink(f) {
		return nil
	}
	return x.committer.targets.CheckFit(res)
}

// retryOverflow returns the transient error for a batch that has overflowed and may fit next time, or else nil.
func (x *Executor) retryOverflow(f *flight, failure error) error {
	if errors.Is(failure, calls.ErrTooManyKeys) {
		return x.runAgain(f.job.Txid, coordinator.ErrInterrupted)
	}
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || e.Code != batch.CodeBatchTooLarge || e.Kind != batch.Permanent {
		return nil
	}
	switch {
	case x.canShrink(f):
		x.planner.overflows.shrink(f.rangeRecords())
		x.log.Debug("the batch is planned again with fewer records", "txid", uint64(f.job.Txid), "cause", failure)
		return x.runAgain(f.job.Txid, coordinator.ErrInterrupted)
	case f.fixed && x.remote.CanUseMoreWorkers() && x.planner.overflows.retry():
		waiting := *e
		waiting.Kind = batch.Transient
		waiting.Err = fmt.Errorf("the recorded batch waits for more workers: %w", e.Err)
		return x.located(&waiting, f.job.Txid)
	}
	return nil
}
