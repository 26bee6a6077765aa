package pebblestate

import (
	"context"
	"math"

	"github.com/tridentd/tridentd/pebblestate/internal/cache"
)

// QueueHead returns the committed keys of a state with from <= key < to, in order. next is the first key after those
// that has the prefix, or nil. Both bounds must be within the range of keys with that prefix, or at its end. The caller
// must not change the results.
//
// If a call of Commit is in progress, the result may reflect only some of its batches.
func (db *DB) QueueHead(ctx context.Context, name string, prefix, from, to []byte) (keys [][]byte, next []byte, _ error) {
	return db.ShortQueueHead(ctx, name, prefix, from, to, math.MaxInt)
}

// ErrLongQueue means that the keys at the head of a queue take more memory than the caller allows.
var ErrLongQueue = cache.ErrLongQueue

// ShortQueueHead is QueueHead, but fails with ErrLongQueue instead of reading more than about limit bytes of keys.
func (db *DB) ShortQueueHead(
	ctx context.Context, name string, prefix, from, to []byte, limit int,
) (keys [][]byte, next []byte, _ error) {
	v := db.current.Load() // only its states are used, so it needs no reference
	if v == nil {
		return nil, nil, ErrClosed
	}
	t := v.states[name]
	if t == nil {
		return nil, nil, nil
	}
	return t.cache.QueueHead(prefix, from, to, limit, func(end []byte, take func(key []byte) bool) (bool, error) {
		snap, err := db.Snapshot()
		if err != nil {
			return false, err
		}
		defer snap.Close() //nolint:errcheck // it only reads
		for row, err := range snap.Scan(ctx, name, from, end) {
			if err != nil {
				return false, err
			}
			if !take(row.Key) {
				break
			}
		}
		return !snap.v.placement.remote(name), nil // commits do not have the rows of slots
	})
}
