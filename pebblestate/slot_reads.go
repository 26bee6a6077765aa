package pebblestate

import (
	"context"

	"github.com/tridentd/tridentd/internal/base/stageport"
)

// rangeReader is a Remote that can read many ranges with one request to each slot.
type rangeReader interface {
	ReadRanges(ctx context.Context, at Point, read stageport.SlotRead, yield func(Row) bool) error
}

// readSlots passes some rows of a state that is InSlots to yield, which owns them, until it returns false.
func readSlots(ctx context.Context, s *Snapshot, read stageport.SlotRead, yield func(key, value []byte) bool) error {
	if s.v.states[read.State] == nil {
		return nil
	}
	r, at := s.remote(read.State)
	slots, ok := r.(rangeReader)
	if !ok {
		return s.v.placement.refuse("read", "they cannot be read from "+s.db.opts.Dir)
	}
	return slots.ReadRanges(ctx, at, read, func(row Row) bool { return yield(row.Key, row.Value) })
}
