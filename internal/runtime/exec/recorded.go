package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/txstate"
)

// recordCheck makes sure that a batch that is already recorded produces the recorded result, because a target may hold
// it. The exceptions are a batch of an older release whose result a correction changes, and one after KeepOutput.
type recordCheck struct {
	*env
	targets     *deliver.Targets
	corrections atomic.Pointer[[]string] // the corrections that have changed a batch of an older release so far
}

// inheritCorrections passes the corrections of earlier batches on to a record. It is called in txid order.
func (c *recordCheck) inheritCorrections(r *compute.Record) {
	if r != nil && predatesCorrections(r) {
		r.Inherit(*c.corrections.Load())
	}
}

// compare fails if a result differs from the batch's record, or from what a sink has, and no exception applies.
func (c *recordCheck) compare(res *compute.Result) error {
	r := res.Job.Record
	switch {
	case r == nil:
		return nil
	case compute.KeepsOutput(&r.Entry):
		res.Corrections = r.Corrected
	case r.Foreign == nil && (c.remote == nil || res.Corrected), !res.Corrected && c.matchesRecord(res):
		res.Corrections = r.Corrected
	case r.Foreign == nil:
		return cmp.Or(c.targets.CheckRetry(res), adviseKeeping(verify.Disagreement("process")))
	case !res.AcceptAsCorrected():
		if len(r.DeliveredTo) > 0 {
			return adviseKeeping(r.Foreign)
		}
		return r.Foreign
	default:
		c.corrections.Store(new(res.Corrections))
		c.warnOfCorrection(res)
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

func (c *recordCheck) warnOfCorrection(res *compute.Result) {
	r := res.Job.Record
	txid, deliveredTo := uint64(r.Txid), strings.Join(r.DeliveredTo, ", ")
	c.log.Warn("the batch was recorded by an older release, and this one corrects its result; "+
		"sinks that already hold the batch keep the old rows, and the others receive the new ones",
		"txid", txid, "corrections", strings.Join(res.Corrections, ", "), "held_by", deliveredTo)
	readable := r.Counts.Rejected - res.Counts.Rejected
	if readable <= 0 || deliveredTo == "" {
		return
	}
	var ranges []string
	for _, in := range r.Ranges {
		ranges = append(ranges, fmt.Sprintf("%s [%d, %d)", in.Partition, in.Start, in.End))
	}
	c.log.Warn("rows that the older release rejected are now accepted, so they are not listed as rejected, "+
		"but the sinks that already hold the batch lack them",
		"txid", txid, "rows", readable, "held_by", deliveredTo, "ranges", strings.Join(ranges, ", "))
}

// lastCorrections returns the corrections of the last committed batch, if recorded batches follow it.
func (c *recordCheck) lastCorrections(ctx context.Context, snap *txstate.Snapshot) ([]string, error) {
	if snap.Txid == 0 || len(snap.Recorded) == 0 {
		return nil, nil
	}
	for e, err := range c.db().Store().Entries(ctx, snap.Txid, snap.Txid) {
		return e.Corrected, err
	}
	return nil, nil
}

// predatesCorrections reports whether another build recorded the batch under an older semantics version.
func predatesCorrections(r *compute.Record) bool {
	return r.Foreign != nil && plan.Predates(r.Semantics, txstate.CurrentSemantics)
}
