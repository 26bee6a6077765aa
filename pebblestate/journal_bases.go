package pebblestate

import (
	"bytes"
	"context"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// A journal has no base snapshots, and a replay cannot cross a change of the plan or begin before the ledger. So each
// copy of a journal makes its own bases. Only replays need them, so a failure is only logged.

// baseCopy makes a base of a journal's copy, and removes those that are no longer needed.
func (db *DB) baseCopy(ctx context.Context) {
	first, last := db.Ledger()
	// A cluster's store is whole only around a migration. At other times, its master provides the bases.
	if last == 0 || db.Placement().Generation != 0 {
		return
	}
	_, err := db.MakeBase(ctx, time.Now())
	if err == nil {
		err = db.RemoveBases(first)
	}
	if err == nil {
		err = db.limitBases(minMiddleBytes)
	}
	if err != nil && ctx.Err() == nil {
		db.opts.Logger.Warn("a base snapshot could not be created, so a replay in this directory may have no beginning",
			"error", err)
	}
}

// baseImage makes a base of an image that has just been loaded, unless a replay can begin at txid 1.
func (db *DB) baseImage(ctx context.Context) {
	if !db.isReplayableFromStart(ctx) {
		db.baseCopy(ctx)
	}
}

// isReplayableFromStart reports whether the ledger is known to be whole, and to have only batches of the stored plan.
func (db *DB) isReplayableFromStart(ctx context.Context) bool {
	stored, known, err := db.Plan(ctx)
	if first, _ := db.Ledger(); err != nil || first > 1 {
		return false
	}
	for e, err := range db.Store().Entries(ctx, 1, 0) {
		if err != nil || len(e.Migrated) > 0 || known && e.Plan != stored.Sum {
			return false
		}
	}
	return true
}

// followTrim replaces the bases of a follower once the leader has trimmed the ledger beyond the oldest base.
func (db *DB) followTrim(ctx context.Context) {
	first, _ := db.Ledger()
	if bases, _ := db.Bases(); len(bases) == 0 || bases[0].Txid < first { // baseCopy reports a failure
		db.baseCopy(ctx)
	}
}

// hasKey reports whether a batch writes a key.
func hasKey(b *pebble.Batch, key []byte) bool {
	for r := b.Reader(); ; {
		_, written, _, ok, err := r.Next()
		if !ok || err != nil { // applying the batch reports the error
			return false
		}
		if bytes.Equal(written, key) {
			return true
		}
	}
}
