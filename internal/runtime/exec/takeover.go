package exec

import (
	"cmp"
	"context"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/upgrade"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// takeOver claims the next epoch in the store and in every target, and validates the plan and the targets against the
// store.
func (x *Executor) takeOver(ctx context.Context) (txstate.Snapshot, error) {
	store, c := x.db().Store(), x.committer
	snap, err := x.load(ctx)
	if err != nil {
		return snap, err
	}
	ofTargets, err := c.targets.Open(ctx)
	if err != nil {
		return snap, err
	}
	c.epoch = max(snap.Epoch, x.cfg.Epoch, ofTargets) + 1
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
	if err := x.Suspended().Check(); err != nil && x.cfg.Delivery.Deliver {
		return snap, err
	}
	c.schemas, err = definition.Adopt(ctx, x.db(), definition.Adoption{
		Plan: x.plan, Sum: x.cfg.PlanSum, Txid: snap.Txid, Replaying: x.cfg.replaying(), Logger: x.log, Now: x.cfg.Now,
		Delivers: x.cfg.Delivery.Deliver, Settles: x.cfg.settles,
	})
	if err != nil {
		return snap, err
	}
	if err := x.beginKeeping(ctx, snap.Txid); err != nil {
		x.log.Warn("cannot create a base snapshot, so the history of the next batches needs the input of earlier ones", "error", err)
	}
	head, _ := x.line.state()
	err = c.targets.Claim(ctx, head, &snap, func(txid batch.Txid) bool {
		r := x.line.record(txid)
		return r != nil && r.Foreign != nil
	})
	isRealRun := x.cfg.Delivery.Deliver && !x.cfg.settles && !x.cfg.replaying()
	if err == nil && isRealRun { // after the claim, which clears the progress of sinks that start over
		err = upgrade.CheckDirectories(ctx, x.plan)
	}
	if r := x.line.record(snap.Txid + 1); r != nil {
		r.DeliveredTo = c.targets.DeliveredTo(r.Txid)
	}
	leaveRecordedToMaster(x, &snap)
	if err == nil {
		leaveSharedRowsToMaster(x)
		leaveRoutedKeysToMaster(x)
	}
	return snap, err
}

// beginKeeping makes a base snapshot if the batches after a txid are the first to keep their changes. Those give a
// state's rows only together with a copy to begin at.
func (x *Executor) beginKeeping(ctx context.Context, last batch.Txid) error {
	db := x.db()
	if !x.plan.Ledger.Changes || x.cfg.replaying() || last == 0 || db.Placement().Seeded {
		return nil
	}
	if kept, err := pebblestate.HasChanges(db, last); kept || err != nil {
		return err
	}
	if bases, err := db.Bases(); err != nil || len(bases) > 0 && bases[len(bases)-1].Txid == last { // as after a migration
		return err
	}
	_, err := db.MakeBase(ctx, x.cfg.Now())
	return err
}

// restore continues from what the store holds. If it fails, nothing has changed.
func (x *Executor) restore(ctx context.Context, snap *txstate.Snapshot) error {
	c, err := x.program.LoadCarry(ctx, x.db(), snap)
	if err != nil {
		return err
	}
	committed, err := txstate.SemanticsOf(ctx, x.db().Store(), snap.Txid)
	if err != nil {
		return err
	}
	records := map[batch.Txid]*compute.Record{}
	for _, e := range snap.Recorded {
		r, err := x.adoptRecord(ctx, e)
		if err != nil {
			return err
		}
		r.DeliveredTo = x.committer.targets.DeliveredTo(e.Txid)
		records[e.Txid] = r
	}
	hasArchive, err := x.sourcesWithArchive(ctx)
	if err != nil {
		return err
	}
	if snap.Txid == 0 || upgrade.IsEarlier(committed) {
		x.check.afterEarlier.Store(uint64(snap.Txid + 1))
	}
	x.planner.reset(snap, c, records, hasArchive)
	x.planner.suspend(c.Suspended.Causes()...)
	for _, e := range snap.Recorded {
		x.planner.suspend(e.Suspensions...)
	}
	return nil
}

// adoptRecord decides whether this run can finish a batch that is recorded but not committed. It refuses one from a
// different pipeline definition. It accepts one from another build, or from a plan whose text differs although its
// definition is the same, on condition that the batch produces the recorded digests. For a batch of an
// earlier release, see earlier.go.
func (x *Executor) adoptRecord(ctx context.Context, e txstate.Entry) (*compute.Record, error) {
	if err := compute.CheckSemantics(&e); err != nil {
		return nil, err
	}
	refusal := func(format string, args ...any) error {
		err := phrase.NewError(batch.Permanent, batch.CodeStoreForeign, "open", fmt.Errorf(format, args...),
			phrase.Of("run the previous version of the pipeline until the batch commits, then change it; "+
				"if the batch can never commit, %s with the previous version", cmdline.Abandon.Run()))
		err.Txid = e.Txid
		return err
	}
	r := &compute.Record{Entry: e}
	if upgrade.IsEarlier(e.Semantics) {
		adoptEarlier(r)
	}
	switch {
	case e.Plan != x.cfg.PlanSum:
		r.Foreign = refusal("txid %d was recorded by plan %016x and hasn't committed; the plan now is %016x",
			e.Txid, e.Plan, x.cfg.PlanSum)
		if finishes, err := definition.Finishes(ctx, x.db(), x.plan, e.Plan); err != nil || !finishes {
			return nil, cmp.Or(err, r.Foreign)
		}
	case e.Build != x.cfg.Build, upgrade.IsEarlier(e.Semantics):
		// Builds without version information have the same name, so older semantics also show another build.
		r.Foreign = refusal("txid %d was recorded by build %q and hasn't committed; this build, %q, computes a different result",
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
	_, err := x.takeOver(ctx)
	if err == nil {
		head, _ := x.line.state()
		err = x.committer.targets.RollBack(ctx, head)
	}
	if err == nil {
		err = x.db().ForgetRecorded(ctx)
	}
	return x.located(err, 0)
}
