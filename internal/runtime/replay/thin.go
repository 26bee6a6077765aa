package replay

import (
	"context"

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

// spareBases returns the txids of the bases at which no history begins, and none will when the ledger is trimmed.
func (r *run) spareBases(ctx context.Context, bases []pebblestate.Base) (spare []batch.Txid, _ error) {
	if r.o.Store.Placement().Seeded { // a cluster makes a base some time after a change, and limits their number itself
		return nil, nil
	}
	if err := r.followStore(ctx); err != nil {
		return nil, err
	}
	edits, err := r.readEdits(ctx, 0, 0)
	if err != nil || !edits.IsCurrent {
		return nil, err
	}
	begins, err := r.historyStarts(ctx, edits, bases)
	if err != nil {
		return nil, err
	}
	previous := bases[0]
	for i := 1; i < len(bases)-1; i++ {
		isBridge, err := r.areFarApart(previous, bases[i+1])
		if err != nil {
			return nil, err
		}
		if isBridge || begins[bases[i].Txid] {
			previous = bases[i]
		} else {
			spare = append(spare, bases[i].Txid)
		}
	}
	return spare, nil
}

// areFarApart reports whether the ledger between two bases exceeds half of its retention. A base between them then has
// to stay, so that the newer half can be replayed after the older base has expired.
func (r *run) areFarApart(older, newer pebblestate.Base) (bool, error) {
	limits := r.plan.Ledger.WithDefaults()
	if limits.MaxBatches > 0 && int64(newer.Txid-older.Txid) > limits.MaxBatches/2 {
		return true, nil
	}
	if limits.MaxAge > 0 && newer.Created.Sub(older.Created) > limits.MaxAge/2 {
		return true, nil
	}
	sinceOlder, err := r.o.Store.LedgerBytes(older.Txid)
	if err != nil {
		return false, err
	}
	sinceNewer, err := r.o.Store.LedgerBytes(newer.Txid)
	return limits.MaxBytes > 0 && sinceOlder-sinceNewer > limits.MaxBytes/2, err
}

// historyStarts returns the txids at which the history of a state or the kept changes begin, or which a reset follows.
// Each change has a base, so it adds only the entries beside those to x, however long the ledger is.
func (r *run) historyStarts(ctx context.Context, x *Edits, bases []pebblestate.Base) (map[batch.Txid]bool, error) {
	begins := map[batch.Txid]bool{}
	for _, b := range bases {
		if err := r.addEditAt(ctx, x, b.Txid); err != nil {
			return nil, err
		}
		isStart, err := r.beginsAnew(ctx, b.Txid)
		if err != nil {
			return nil, err
		}
		begins[b.Txid] = isStart
	}
	for i := range x.is.States {
		name := x.is.States[i].Schema.Name
		if last := x.Last(name); last != nil && x.isReadable(name) {
			begins[last.Txid] = true
		}
	}
	return begins, nil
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

// beginsAnew reports whether the batches after a txid may be available although those before it are not. That is so
// after a reset of offsets, whose earlier input is often gone, and where the ledger begins to keep changes.
func (r *run) beginsAnew(ctx context.Context, txid batch.Txid) (bool, error) {
	isKeeping := r.plan.Ledger.Changes // if no batch has followed yet
	for e, err := range r.o.Store.Store().Entries(ctx, txid+1, 0) {
		if err != nil {
			return false, err
		}
		if len(e.Migrated) > 0 {
			continue
		}
		if e.Reset {
			return true, nil
		}
		if isKeeping, err = pebblestate.HasChanges(r.o.Store, e.Txid); err != nil {
			return false, err
		}
		break
	}
	if !isKeeping {
		return false, nil
	}
	wasKeeping, err := r.keptChangesUpTo(ctx, txid)
	return !wasKeeping, err
}

// keptChangesUpTo reports whether the last batch up to a txid has kept its changes.
func (r *run) keptChangesUpTo(ctx context.Context, txid batch.Txid) (bool, error) {
	for first, _ := r.o.Store.Ledger(); txid >= max(first, 1); txid-- {
		for e, err := range r.o.Store.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return false, err
			}
			if NoBatch(&e) == "" {
				return pebblestate.HasChanges(r.o.Store, txid)
			}
		}
	}
	return false, nil
}
