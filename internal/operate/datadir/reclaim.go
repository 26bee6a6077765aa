package datadir

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/cluster/slotdir"
	"github.com/tridentd/tridentd/pebblestate"
)

// Reclaim frees the disk space of a stopped pipeline's removed states, base snapshots and slots that have moved. It
// changes no row, so it needs no journal.
func Reclaim(ctx context.Context, t *Target) (result pebblestate.Reclaimed, err error) {
	err = t.change(ctx, func(db *pebblestate.DB) (err error) {
		leftCluster := t.Plan != nil && t.Plan.Cluster == nil && db.Placement().Generation == 0
		ofSlots, slotsErr := slotdir.Of(t.Dir).Reclaim(ctx, leftCluster) // first, because it needs no free space
		result, err = pebblestate.Reclaim(ctx, db)
		result.Bytes += ofSlots
		return errors.Join(err, slotsErr)
	})
	return result, err
}
