package datadir

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
)

// obstacleTo returns why rollForward would refuse a txid of the store that is replaced, or "" if no reason is known.
// It replays nothing.
func (r *restore) obstacleTo(ctx context.Context, to batch.Txid) string {
	if r.swap.Held() == nil {
		return ""
	}
	db, err := pebblestate.Open(ctx, pebblestate.Options{
		Dir: r.Dir, Pipeline: r.Plan.Name, ReadOnly: true, CacheBytes: offlineCache, Lock: r.swap.Held(),
	})
	if err != nil {
		return ""
	}
	defer db.Close() //nolint:errcheck // nothing was written
	earliest, err := replay.EarliestStart(ctx, r.Plan, db, to)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodePlanChanged {
		return "another version of the pipeline has made it"
	}
	if err != nil || earliest <= r.from.Txid {
		return ""
	}
	if first, _ := db.Ledger(); r.from.Txid < first {
		return fmt.Sprintf("the ledger begins at txid %d, after this savepoint", first)
	}
	if r.hasCopy(ctx, db, earliest, to) {
		return ""
	}
	return "the pipeline has changed since this savepoint, and no later copy of the store is available"
}

// hasCopy reports whether db has a base snapshot or a savepoint in a range of txids.
func (r *restore) hasCopy(ctx context.Context, db *pebblestate.DB, from, to batch.Txid) bool {
	inRange := func(txid batch.Txid) bool { return from <= txid && txid <= to }
	bases, _ := db.Bases() // a copy that cannot be read is of no use
	if slices.ContainsFunc(bases, func(b pebblestate.Base) bool { return inRange(b.Txid) }) {
		return true
	}
	saved, _ := r.o.Place.List(ctx)
	return slices.ContainsFunc(saved, func(info savepoint.Info) bool {
		ours, _ := replay.InHistory(ctx, db, &info)
		return ours && inRange(info.Txid)
	})
}
