package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/verify"
	"github.com/tridentd/tridentd/txstate"
)

// A batch whose rows a database refuses is amended before it commits (ADR 0020): it is computed again with the refusals
// as an input, recorded again, and offered again.
//
// Invariant: no target commits a batch that differs from its durable record.

// commitDelivered commits one batch that has targets. It amends the batch until they accept it.
func (x *Executor) commitDelivered(ctx context.Context, f *flight) error {
	head, _ := x.line.state()
	if err := x.rebase(ctx, f, head.Carry); err != nil {
		return x.deliveryFailed(ctx, f, "", err)
	}
	targets := x.committer.targets
	targets.PutFirst(x.sinksOnTrial(f))
	if targets.HasUnclaimed() {
		defer x.updateTies()
	}
	refused := x.refusedBySlots(f)
	for {
		if refused != nil {
			if err := x.amend(ctx, f, head, refused); err != nil {
				return x.deliveryFailed(ctx, f, refused.Target, err)
			}
		}
		err := x.commit(ctx, []*flight{f})
		if err == nil {
			return nil
		}
		if !errors.As(err, &refused) {
			return x.deliveryFailed(ctx, f, targets.Failed(), err)
		}
	}
}

// amend replaces the result and the record of the batch that is committing with ones that reject the refused rows.
func (x *Executor) amend(ctx context.Context, f *flight, head compute.Head, refused *deliver.RefusedError) error {
	was := f.result
	j := *was.Job
	j.Record = &compute.Record{Entry: *x.ledgerEntry(was)}
	j.Amending, j.Peeks = true, nil
	j.Lookups = was.Lookups()
	if was.Job.IsCorrected() {
		j.Record = was.Job.Record.Copy()
	}
	outdated := was.Job.IsCorrected() && f.forgetRefusals(j.Record, refused.Rows[0].Sink)
	if !outdated {
		j.Record.Refusals = mergeRefusals(j.Record.Refusals, refused.Rows)
	}
	j.Space = x.memory.NewSpace()
	defer func() {
		if f.result == was {
			j.Space.Close()
		}
	}()
	res, err := x.recompute(ctx, &j, head.Carry)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodeBadRecord {
		return phrase.Advise(e, compute.RemedyRefused)
	}
	if err != nil {
		return err
	}
	// Later batches have read the first result, so nothing but the fate of the refused rows may differ.
	if !slices.Equal(compute.ResultDigests(was), compute.ResultDigests(res)) ||
		!outdated && res.Counts.Rejected != was.Counts.Rejected+int64(len(refused.Rows)) {
		return batch.NewError(batch.Permanent, batch.CodeNotDeterministic, "commit",
			fmt.Errorf("the batch was computed again because %w, and the result differs", refused), verify.NotDeterministicRemedy)
	}
	if err := checkSlotOutput(x.plan, was, res, refused); err != nil {
		return err
	}
	if err := x.committer.targets.ReopenLetters(ctx, head, res, refused); err != nil {
		return err
	}
	if err := x.committer.record(ctx, res, f.took); err != nil {
		return err
	}
	x.log.Debug("the batch is amended, because rows were refused", "txid", uint64(j.Txid),
		"destination", refused.Target, "rows", len(refused.Rows), "first", refused.Rows[0].Cause)
	x.stages.Recycle(j.Txid, was.Tasks)
	res.Carry.Amendments++
	f.closeRecomputed()
	f.result = res
	return nil
}

// closeRecomputed frees the space of the batch's result, if that has replaced the first one.
func (f *flight) closeRecomputed() {
	if space := f.result.Job.Space; space != f.job.Space {
		space.Close()
	}
}

// forgetRefusals removes a sink's refusals from the record of a corrected batch, and reports whether there were any.
// They name rows of the old result by position, so the sink must screen the new result from its start. It does nothing
// when it is called again for the same sink.
func (f *flight) forgetRefusals(r *compute.Record, sink string) bool {
	if sink == "" || slices.Contains(f.screened, sink) {
		return false
	}
	f.screened = append(f.screened, sink)
	before := len(r.Refusals)
	r.Refusals = slices.DeleteFunc(r.Refusals, func(old txstate.Refusal) bool { return old.Sink == sink })
	return len(r.Refusals) < before
}

// recompute computes the batch after the last committed one. It has its own limits, so that it does not wait for later
// batches.
func (x *Executor) recompute(ctx context.Context, j *compute.Job, before compute.Carry) (res *compute.Result, err error) {
	if limit := x.plan.Batch.Timeout; limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, limit)
		defer cancel()
	}
	defer x.remote.Again(j)()
	compute.RefuseGoexit(func() { res, err = x.stages.Separate().Compute(ctx, j, compute.Past{Carry: before}) })
	if err == nil {
		err = x.carryFailures(res)
	}
	if err == nil {
		res.Changes, err = deliver.Changes(x.plan, res)
	}
	return res, err
}

// mergeRefusals returns the refusals of both lists in the order of the ledger: by destination, task, index and key.
func mergeRefusals(a, b []txstate.Refusal) []txstate.Refusal {
	all := slices.Concat(a, b)
	sorting.Stable(all, func(a, b txstate.Refusal) int {
		return cmp.Or(cmp.Compare(a.State, b.State), cmp.Compare(a.Sink, b.Sink), a.Task.Compare(b.Task),
			cmp.Compare(a.Index, b.Index), cmp.Compare(a.Key, b.Key))
	})
	return all
}

// rebase replaces the result and the record of a batch that was computed before an earlier one was amended.
func (x *Executor) rebase(ctx context.Context, f *flight, committed compute.Carry) error {
	if f.result.Carry.Amendments == committed.Amendments {
		return nil
	}
	res, err := x.stages.Rebase(ctx, f.result, committed)
	if err != nil {
		return err
	}
	f.result = res
	return x.committer.record(ctx, res, f.took)
}
