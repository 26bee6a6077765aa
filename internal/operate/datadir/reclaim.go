package datadir

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/pebblestate"
)

var stores = stageport.Registered[*pebblestate.DB, *pebblestate.Snapshot, pebblestate.Migration, *pebblestate.SpillFile]()

// Reclaim frees the disk space of a stopped pipeline's removed states and base snapshots. It changes no row, so it needs
// no journal.
func Reclaim(ctx context.Context, t *Target) (result stageport.Reclaimed, err error) {
	err = t.change(ctx, func(db *pebblestate.DB) (err error) {
		result, err = stores.Reclaim(ctx, db)
		return err
	})
	return result, err
}
