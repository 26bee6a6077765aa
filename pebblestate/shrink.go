package pebblestate

import (
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"
)

const (
	// entriesPerTombstone is the ratio from which a store is worth shrinking. Each tombstone hides another entry, so at
	// most half of the entries are then rows.
	entriesPerTombstone = 4
	// minTombstones spares small stores the fixed cost.
	minTombstones = 10_000
)

// Shrink compacts a database that is not in use, such as a checkpoint, if its files mostly hold deleted rows and the
// device has room. A running store postpones that work, so it can be a hundred times as large as its rows.
func Shrink(ctx context.Context, o Options) (err error) {
	if pays, err := shrinkingPays(ctx, o); err != nil || !pays {
		return err
	}
	db, err := Open(ctx, o)
	if err != nil {
		return err
	}
	defer func() { err = also(err, db.Close()) }()
	return db.background(func() error { return pebbleOf(db).Compact(ctx, []byte{kindRow}, []byte{0xff}, false) })
}

func shrinkingPays(ctx context.Context, o Options) (_ bool, err error) {
	o.ReadOnly = true
	db, err := Open(ctx, o)
	if err != nil {
		return false, err
	}
	defer func() { err = also(err, db.Close()) }()
	levels, err := pebbleOf(db).SSTables(pebble.WithProperties())
	if err != nil {
		return false, err
	}
	var size, entries, tombstones uint64
	for _, t := range slices.Concat(levels...) {
		if !precedesRows(t.Largest.UserKey) {
			size += t.Size
			entries += t.Properties.NumEntries
			tombstones += t.Properties.NumDeletions
		}
	}
	isMostlyDeleted := tombstones >= max(minTombstones, entries/entriesPerTombstone)
	return isMostlyDeleted && checkFree(&db.opts, 2*int64(size)) == nil, nil
}
