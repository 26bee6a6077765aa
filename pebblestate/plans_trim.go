package pebblestate

import (
	"context"
	"maps"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/batch"
)

// This file finds the plans that are removed with the ledger entries that name them. Base snapshots and savepoints do
// not need those, because each is a store with its own plans.

// unusedPlans holds the keys of the stored plans that none of the ledger entries examined so far names.
type unusedPlans struct {
	keys map[string]bool
	next batch.Txid // the first entry that has not been examined
}

// plansUnusedFrom returns the plans that no entry at or after keepFrom names. This may read the whole ledger, so it
// holds no lock. To save that work, it returns no plans if all entries up to keepFrom name the same one.
func (db *DB) plansUnusedFrom(ctx context.Context, keepFrom batch.Txid) (*unusedPlans, error) {
	u := &unusedPlans{next: keepFrom}
	if first, last := db.Ledger(); keepFrom <= first || keepFrom > last {
		return u, nil
	}
	keys, err := db.planKeys(ctx)
	if err != nil || len(keys) < 2 {
		return u, err
	}
	named := map[uint64]bool{}
	for e, err := range db.Store().Entries(ctx, 1, keepFrom) {
		if err != nil {
			return nil, err
		}
		named[e.Plan] = true
		if len(named) > 1 {
			u.keys = keys
			break
		}
	}
	return u, u.examine(ctx, db)
}

// planKeys returns the keys of all stored plans.
func (db *DB) planKeys(ctx context.Context) (map[string]bool, error) {
	v, err := db.acquire()
	if err != nil {
		return nil, err
	}
	defer db.release(v)
	it, err := snapshotOf(v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: []byte{kindPlan}, UpperBound: []byte{kindPlan + 1}})
	if err != nil {
		return nil, db.failedRead(err)
	}
	keys := map[string]bool{}
	for it.First(); it.Valid(); it.Next() {
		keys[string(it.Key())] = true
	}
	return keys, db.closed(it, nil)
}

// examine reads the entries from u.next on, and removes the plans that they name from u.
func (u *unusedPlans) examine(ctx context.Context, db *DB) error {
	if len(u.keys) == 0 {
		return nil
	}
	for e, err := range db.Store().Entries(ctx, u.next, 0) {
		if err != nil {
			return err
		}
		u.spare(e.Plan)
		u.next = e.Txid + 1
	}
	return nil
}

func (u *unusedPlans) spare(sum uint64) { delete(u.keys, string(planKey(sum))) }

// deletePlans deletes those of the plans that are still unused. It spares the current plan, and those of the batches
// that are recorded or have committed since.
func (w *writer) deletePlans(ctx context.Context, u *unusedPlans) error {
	if len(u.keys) == 0 {
		return nil
	}
	if err := u.examine(ctx, w.db); err != nil {
		return err
	}
	for i := range w.db.rec.recorded {
		u.spare(w.db.rec.recorded[i].Plan)
	}
	current, known, err := w.db.Plan(ctx)
	if err != nil {
		return err
	}
	if known {
		u.spare(current.Sum)
	}
	for _, key := range slices.Sorted(maps.Keys(u.keys)) {
		if err := w.delete([]byte(key)); err != nil {
			return err
		}
	}
	return nil
}
