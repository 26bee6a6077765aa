package pebblestate

import (
	"context"
	"slices"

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
	if slots, ok := r.(rangeReader); ok {
		return slots.ReadRanges(ctx, at, read, func(row Row) bool { return yield(row.Key, row.Value) })
	}
	if read.Access == stageport.Backward {
		return s.v.placement.refuse("read", "they cannot be read from "+s.db.opts.Dir)
	}
	return scanEachRange(ctx, r, at, read, yield)
}

// scanEachRange reads forward from a Remote that has only the methods of that interface.
func scanEachRange(ctx context.Context, r Remote, at Point, read stageport.SlotRead, yield func(key, value []byte) bool) error {
	for _, keys := range read.Ranges {
		if read.Access == stageport.Points {
			keys.To = append(slices.Clip(keys.From), 0)
		}
		for row, err := range r.Scan(ctx, at, read.State, read.Shard, keys.From, keys.To) {
			if err != nil || !yield(row.Key, row.Value) {
				return err
			}
		}
	}
	return nil
}
