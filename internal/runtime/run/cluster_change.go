package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/cluster"
	"github.com/tridentd/tridentd/pebblestate"
)

// withRows calls adapt, which compares the pipeline with the stored one and migrates the store. Both may read rows, and
// the slots of a cluster answer only once a master has started.
//
// For a change, withRows therefore starts a master, and passes its slots to adapt. If the store needs an upgrade or a
// conversion, or if adapt refuses the slots, it gathers all rows into the store and calls adapt without them.
func (t *term) withRows(ctx context.Context, db *pebblestate.DB, adapt func(migrate.Slots) error) error {
	s, p := t.s, t.s.cfg.Plan
	if s.member == nil {
		return adapt(nil)
	}
	if _, err := db.DiscardStaged(); err != nil { // an earlier master may have been killed during a fill
		return err
	}
	facts, err := definition.Read(ctx, db)
	if err != nil {
		return err
	}
	if upgrades, err := facts.NeedsUpgrade(p); upgrades || mayPassWhenWhole(err) {
		s.log.Info("the rows of the slots are gathered for the upgrade")
		if err := s.member.Gather(ctx, db); err != nil {
			return err
		}
		return adapt(nil)
	}
	if !decide.MayMigrate(facts, p) || len(facts.Head.Recorded) > 0 {
		return adapt(nil)
	}
	isCurrent, err := migrate.HasCurrentFormat(p, db)
	if err != nil {
		return err
	}
	log := s.log
	if isCurrent && db.Placement().Seeded && cluster.CheckPlacement(db, p) == nil {
		err := t.withSlots(ctx, db, max(facts.Head.Epoch, t.lease.Epoch())+1, adapt)
		if !mayPassWhenWhole(err) {
			return err
		}
		log = log.With("reason", p.Speller().Error(err))
	}
	log.Info("the rows of the slots are gathered for the migration")
	if err := s.member.Gather(ctx, db); err != nil {
		return err
	}
	return adapt(nil)
}

// mayPassWhenWhole reports whether a change may have been refused only because the rows are in the slots.
func mayPassWhenWhole(err error) bool {
	_, storeRefuses := errors.AsType[*pebblestate.InSlotsError](err)
	return storeRefuses || errors.Is(err, migrate.ErrNeedsAllRows)
}

// withSlots claims an epoch, and calls adapt while a master of that epoch drives the slots.
func (t *term) withSlots(
	ctx context.Context, db *pebblestate.DB, epoch batch.Epoch, adapt func(migrate.Slots) error,
) error {
	s := t.s
	if err := definition.MarkSplit(ctx, db); err != nil {
		return err
	}
	if err := db.Store().Claim(ctx, epoch); err != nil {
		return err
	}
	if err := t.lease.Claim(ctx, epoch); err != nil {
		return err
	}
	m := s.member.NewMaster(cluster.MasterConfig{
		Plan: s.cfg.Plan, DB: s.store.current, Conflict: t.conflict, SetPaused: s.member.setOwnPause,
	})
	defer m.Close()
	change, err := m.BeginChange(ctx, db, epoch)
	if err != nil {
		return err
	}
	defer change.Close()
	return adapt(change)
}
