package paging

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/internal/base/index"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// StoredRow returns a plan.StoredRow that reads the other rows of a state and of its owner from a snapshot. The caller sets
// its Key and Value.
func StoredRow(ctx context.Context, snap *pebblestate.Snapshot, name, owner string) plan.StoredRow {
	return plan.StoredRow{
		Shards:   snap.Shards(),
		Get:      func(key []byte) ([]byte, bool, error) { return snap.Get(ctx, name, key) },
		GetOwner: func(key []byte) ([]byte, bool, error) { return snap.Get(ctx, owner, key) },
		Cursor:   func() index.Cursor { return forwardCursor{ctx, snap, name} },
	}
}

// forwardCursor reads the index rows of a state. Unlike a pebblestate.Cursor, it also finds those that the
// slots of a cluster hold.
type forwardCursor struct {
	ctx  context.Context
	snap *pebblestate.Snapshot
	name string
}

// Seek implements index.Cursor.
func (c forwardCursor) Seek(shard int, from []byte) (key, val []byte, _ error) {
	for row, err := range c.snap.ScanShard(c.ctx, c.name, shard, from, nil) {
		return row.Key, append([]byte{}, row.Value...), err // an empty value must not be nil
	}
	return nil, nil, nil
}

// SeekBefore implements index.Cursor.
func (forwardCursor) SeekBefore(int, []byte) (key, val []byte, _ error) {
	return nil, nil, errors.ErrUnsupported
}
