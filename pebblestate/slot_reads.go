package pebblestate

import "context"

// Range holds the keys with From <= key < To. A nil bound means no limit.
type Range struct{ From, To []byte }

// Access says how the ranges of a SlotRead are read.
type Access uint8

const (
	// Forward reads each range in key order.
	Forward Access = iota
	// Backward reads each range in descending order. It needs one shard of an index, and ranges with both bounds.
	Backward
	// Points reads the row whose key is From, and ignores To.
	Points
)

// SlotRead selects rows of a state that the slots of a cluster hold. They are returned range by range. Consecutive
// ranges share their requests if they are disjoint and sorted in the direction of the read.
type SlotRead struct {
	State  string
	Shard  int // or AllShards
	Access Access
	Ranges []Range
}

// ReadSlots passes some rows of a state that is InSlots to yield, which owns them, until it returns false.
func ReadSlots(ctx context.Context, s *Snapshot, read SlotRead, yield func(key, value []byte) bool) error {
	if s.v.states[read.State] == nil {
		return nil
	}
	r, at := s.remote(read.State)
	return r.ReadRanges(ctx, at, read, func(row Row) bool { return yield(row.Key, row.Value) })
}
