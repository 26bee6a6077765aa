package exec

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
)

// This file holds the executor's part in sizing batches by what the targets have managed: see deliver.Sizer.

// pacedBatches is the number of batches in flight while a target limits their size: one is computed while the other is
// delivered. Further ones would be recorded before the target has shown whether their size suits it.
const pacedBatches = 2

// errTooMuchOutput is the error of a batch that must be planned again with fewer records.
var errTooMuchOutput = errors.New("the batch has more output than a target is known to manage")

// waitsForTargets reports whether the next batch must wait for a commit, if n batches are in flight.
func (p *planner) waitsForTargets(n int) bool {
	return p.forTargets != deliver.Unlimited && n >= pacedBatches
}

// checkCapacity fails with errTooMuchOutput if a batch is too large for a target, and can still shrink.
func (x *Executor) checkCapacity(f *flight, res *compute.Result) error {
	fixed := f.fixed || x.sources.inboxes.loadIn(f.job.Ranges)
	if !x.sizer.Admit(res, f.forTargets, fixed) {
		return errTooMuchOutput
	}
	return nil
}

// prepareSlots is remote.Dispatcher.Prepare, in which the slots also send their output to the targets.
func (x *Executor) prepareSlots(ctx context.Context, res *compute.Result) error {
	if x.remote == nil {
		return nil
	}
	began := x.cfg.Now()
	err := x.remote.Prepare(ctx, res)
	if ctx.Err() == nil {
		x.sizer.NoteOffer(res, began, x.cfg.Now(), err)
	}
	return err
}

// recordsPerSegment returns inbox.Config.MaxRecords.
func (p *planner) recordsPerSegment() int64 {
	if limit := p.plan.Batch.MaxRecords; limit > 0 {
		return min(limit, p.sizer.Rows())
	}
	return p.sizer.Rows()
}
