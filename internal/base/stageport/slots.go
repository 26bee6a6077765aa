package stageport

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
	Shard  int // or pebblestate.AllShards
	Access Access
	Ranges []Range
}
