package exec

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/txstate"
)

// recordCheck makes sure that a batch that is already recorded produces the recorded result, because a target may hold
// it. The exceptions are a batch of an earlier release, and one after KeepOutput.
type recordCheck struct {
	*env
	targets *deliver.Targets
	// afterEarlier is the first recorded batch, unless this release has already committed one.
	afterEarlier atomic.Uint64
}

// compare fails if a result differs from the batch's record, or from what a sink has, and no exception applies.
func (c *recordCheck) compare(res *compute.Result) error {
	r := res.Job.Record
	switch {
	case r == nil:
		return nil
	case compute.KeepsOutput(&r.Entry):
	case r.Earlier:
		if err := c.acceptEarlier(res); err != nil {
			return err
		}
	case res.Job.IsCorrected(), r.Foreign == nil && c.remote == nil, c.matchesRecord(res):
	case r.Foreign == nil:
		return cmp.Or(c.targets.CheckRetry(res), adviseKeeping(verify.Disagreement("process")))
	case len(r.DeliveredTo) > 0:
		return adviseKeeping(r.Foreign)
	default:
		return r.Foreign
	}
	return c.targets.CheckRetry(res)
}

func adviseKeeping(err error) error {
	if e, ok := errors.AsType[*batch.Error](err); ok {
		return phrase.AdviseAlso(e, deliver.KeepRemedy)
	}
	return err
}

// matchesRecord reports whether a batch that another build or plan text recorded has the recorded result.
//
// If batches can be amended, the record may predate the amendment of an earlier batch. The chains of the sinks that an
// amendment changes are then left to those sinks, which compare them with their own progress.
func (c *recordCheck) matchesRecord(res *compute.Result) bool {
	want, got := res.Job.Record.Clone(), c.ledgerEntry(res)
	if !c.targets.MayAmend() {
		return want.Counts == got.Counts && slices.Equal(want.States, got.States)
	}
	for _, e := range []*txstate.Entry{&want, got} {
		e.States = slices.DeleteFunc(e.States, func(d txstate.StateDigest) bool {
			return compute.Bookkeeping(d.State) && (d.State != compute.RejectedState || c.plan.RejectedRetention > 0)
		})
		for i, s := range e.Sinks {
			if c.targets.Amends(s.Sink) {
				e.Sinks[i].Chain = 0
			}
		}
	}
	return want.Counts == got.Counts && slices.Equal(want.States, got.States) && slices.Equal(want.Sinks, got.Sinks)
}
