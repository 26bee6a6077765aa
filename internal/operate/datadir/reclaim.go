package datadir

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/base/stageport"
	"github.com/tridentd/tridentd/internal/runtime/cluster/slotdir"
	"github.com/tridentd/tridentd/pebblestate"
)

var stores = stageport.Registered[*pebblestate.DB, *pebblestate.Snapshot, pebblestate.Migration, *pebblestate.SpillFile]()

// Reclaim frees the disk space of a stopped pipeline's removed states, base snapshots and slots that have moved. It
// changes no row, so it needs no journal.
func Reclaim(ctx context.Context, t *Target) (result stageport.Reclaimed, err error) {
	err = t.change(ctx, func(db *pebblestate.DB) (err error) {
		leftCluster := t.Plan != nil && t.Plan.Cluster == nil && db.Placement().Generation == 0
		ofSlots, slotsErr := slotdir.Of(t.Dir).Reclaim(ctx, leftCluster) // first, because it needs no free space
		result, err = stores.Reclaim(ctx, db)
		result.Bytes += ofSlots
		return errors.Join(err, slotsErr)
	})
	return result, err
}
