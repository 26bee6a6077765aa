package replay

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// ThinBases calls pebblestate.ThinBases, and lets it remove the base snapshots at which no history begins. Those are
// mostly the ones of views that have been edited again or removed. p is the pipeline that the store has now.
func ThinBases(ctx context.Context, p *plan.Plan, store *pebblestate.DB) error {
	return pebblestate.ThinBases(store, func(bases []pebblestate.Base) ([]batch.Txid, error) {
		return newRun(p, Options{Store: store}).spareBases(ctx, bases)
	})
}

// spareBases returns the txids of the bases at which neither a state's history nor the kept changes begin. Each change
// has a base, so it reads only the entries beside those, however long the ledger is.
func (r *run) spareBases(ctx context.Context, bases []pebblestate.Base) (spare []batch.Txid, _ error) {
	if err := r.followStore(ctx); err != nil {
		return nil, err
	}
	x, err := r.readEdits(ctx, 0, 0)
	if err != nil || !x.IsCurrent || r.o.Store.Placement().Seeded { // a cluster makes a base some time after a change
		return nil, err
	}
	wasKeeping := false
	for _, b := range bases {
		if err := r.addEditAt(ctx, x, b.Txid); err != nil {
			return nil, err
		}
		isKeeping, err := r.keepsChangesAfter(ctx, b.Txid)
		if err != nil {
			return nil, err
		}
		if wasKeeping || !isKeeping {
			spare = append(spare, b.Txid)
		}
		wasKeeping = isKeeping
	}
	for i := range x.is.States {
		name := x.is.States[i].Schema.Name
		if last := x.Last(name); last != nil && x.isReadable(name) {
			spare = slices.DeleteFunc(spare, func(txid batch.Txid) bool { return txid == last.Txid })
		}
	}
	return spare, nil
}

// addEditAt appends the change that has taken effect at a txid, if there is one.
func (r *run) addEditAt(ctx context.Context, x *Edits, txid batch.Txid) error {
	if txid == 0 {
		return nil
	}
	from := txid
	for e, err := range r.o.Store.Store().Entries(ctx, txid, txid) {
		if err != nil {
			return err
		}
		if len(e.Migrated) > 0 { // the entry before it names the earlier version
			from = max(txid-1, 1)
		}
	}
	return r.addEdits(ctx, x, from, txid)
}

// keepsChangesAfter reports whether the first batch after a txid has kept its changes, or will keep them.
func (r *run) keepsChangesAfter(ctx context.Context, txid batch.Txid) (bool, error) {
	for e, err := range r.o.Store.Store().Entries(ctx, txid+1, 0) {
		if err != nil {
			return false, err
		}
		if NoBatch(&e) == "" {
			return pebblestate.HasChanges(r.o.Store, e.Txid)
		}
	}
	return r.plan.Ledger.Changes, nil
}
