package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// takeOver claims the next epoch in the store and in every target, and validates the plan and the targets against the
// store.
func (x *Executor) takeOver(ctx context.Context) (txstate.Snapshot, error) {
	store, c := x.db().Store(), x.committer
	snap, err := store.Load(ctx)
	if err != nil {
		return snap, err
	}
	ofSinks, err := c.openSinks(ctx)
	if err != nil {
		return snap, err
	}
	ofTables, err := c.openTables(ctx)
	if err != nil {
		return snap, err
	}
	c.announceOrder()
	c.epoch = max(snap.Epoch, x.cfg.Epoch, ofSinks, ofTables) + 1
	if err := store.Claim(ctx, c.epoch); err != nil {
		return snap, err
	}
	if x.cfg.Claim != nil {
		if err := x.cfg.Claim(ctx, c.epoch); err != nil {
			return snap, err
		}
	}
	snap.Epoch = c.epoch
	if err := checkHead(ctx, x.db(), &snap); err != nil {
		return snap, err
	}
	if err := x.restore(ctx, &snap); err != nil {
		return snap, err
	}
	if c.schemas, err = x.adoptPlan(ctx, snap.Txid); err != nil {
		return snap, err
	}
	if err := c.approveOverwrites(ctx, &snap); err != nil {
		return snap, err
	}
	if err := c.claimSinks(ctx, &snap); err != nil {
		return snap, err
	}
	return snap, c.claimTables(ctx, &snap)
}

// restore continues from what the store holds. If it fails, nothing has changed.
func (x *Executor) restore(ctx context.Context, snap *txstate.Snapshot) error {
	c, err := x.loadCarry(ctx, x.db(), snap)
	if err != nil {
		return err
	}
	records := map[batch.Txid]*record{}
	for _, e := range snap.Recorded {
		if records[e.Txid], err = x.adoptRecord(ctx, e); err != nil {
			return err
		}
	}
	x.planner.reset(snap, c, records)
	return nil
}

// adoptRecord decides whether this run can finish a batch that is recorded but not committed. It refuses one from a
// different pipeline definition. It accepts one from another build, or from a plan whose text differs although its
// definition is the same, on condition that the batch produces the recorded digests.
func (x *Executor) adoptRecord(ctx context.Context, e txstate.Entry) (*record, error) {
	if err := checkSemantics(&e); err != nil {
		return nil, err
	}
	refusal := func(format string, args ...any) error {
		err := batch.NewError(batch.Permanent, batch.CodeStoreForeign, "open", fmt.Errorf(format, args...),
			"run the previous version of the pipeline until the batch commits, then change it; "+
				"if the batch can never commit, run `tridentd abandon FILE` with the previous version")
		err.Txid = e.Txid
		return err
	}
	r := &record{Entry: e}
	switch {
	case e.Plan != x.cfg.PlanSum:
		r.foreign = refusal("txid %d was recorded by plan %016x and hasn't committed; the plan now is %016x",
			e.Txid, e.Plan, x.cfg.PlanSum)
		was, known, err := x.db().PlanWith(ctx, e.Plan)
		if err != nil {
			return nil, err
		}
		if !known || x.plan.Definition == nil || !defines(was.Definition, x.plan) {
			return nil, r.foreign
		}
	case e.Build != x.cfg.Build:
		r.foreign = refusal("txid %d was recorded by build %q and hasn't committed; this build, %q, computes a different result",
			e.Txid, e.Build, x.cfg.Build)
	}
	return r, nil
}

// Abandon is called instead of Open. It discards the batches that are recorded but not committed, so that any plan can
// read their records again. It rolls the tables of external states back, and fails if a sink holds one of the batches.
// It cannot know or retract what an at-least-once sink was sent.
//
// It needs the plan that recorded the batches, because no other is sure to know every target that may hold them.
func (x *Executor) Abandon(ctx context.Context) error {
	snap, err := x.takeOver(ctx)
	if err == nil {
		err = x.committer.rollBack(ctx, point{snap.Txid, snap.Chain})
	}
	if err == nil {
		err = x.db().ForgetRecorded(ctx)
	}
	return x.located(err, 0)
}

// rollBack makes sure that no target is ahead of the last commit.
func (c *committer) rollBack(ctx context.Context, to point) error {
	for _, t := range c.sinks {
		if t.progress.Txid > to.txid {
			return c.located(sinkError(t.name, batch.NewError(batch.Permanent, batch.CodeSinkAhead, "",
				errors.New("the target holds the batch, which can't be rolled back"),
				"run the pipeline as it is until the batch has committed")), t.progress.Txid)
		}
	}
	for _, t := range c.outside {
		if t.progress.Txid > to.txid {
			if err := c.refill(ctx, t, to); err != nil {
				return err
			}
		}
	}
	return nil
}

// adviseAbandon extends the remedy of a target's permanent refusal of a recorded batch. It names the command abandon
// only if that would succeed.
func (c *committer) adviseAbandon(err error, txid batch.Txid) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Kind != batch.Permanent ||
		e.Code != batch.CodeBadRecord && e.Code != batch.CodeBatchTooLarge && e.Code != batch.CodeDeadLetters {
		return err
	}
	advised := *e
	for _, t := range c.sinks {
		if t.progress.Txid == txid && !t.repeats() {
			advised.Remedy += "; sink " + t.name + " already holds the batch, so the pipeline cannot change until it has committed"
			return &advised
		}
	}
	advised.Remedy += "; the batch is recorded and is retried unchanged, so before you change the pipeline, drop it with " +
		"`tridentd abandon FILE`"
	return &advised
}
