package paging

import (
	"math/bits"
	"slices"
)

// newEntries holds copies of the entries that a batch has added to a shard, until they are written.
type newEntries struct {
	data    []byte // keys and values
	entries []newEntry
	order   []uint64
}

// newEntryBytes covers a newEntry and its place in the order.
const newEntryBytes = 32

type newEntry struct {
	wake            int64
	key, value, end int32 // offsets in data
}

func (n *newEntries) add(key, val []byte, wake int64) {
	e := newEntry{wake: wake, key: int32(len(n.data))}
	n.data = append(n.data, key...)
	e.value = int32(len(n.data))
	n.data = append(n.data, val...)
	e.end = int32(len(n.data))
	n.entries = append(n.entries, e)
}

func (n *newEntries) entry(i uint64) Entry {
	e := &n.entries[i]
	return Entry{Key: n.data[e.key:e.value], Value: n.data[e.value:e.end], Wake: e.wake}
}

// byWake returns the indices of the entries in the order of their timers. It sorts words that hold both, so it drops the
// lowest bits of timers that are very far apart.
func (n *newEntries) byWake() []uint64 {
	if len(n.entries) == 0 {
		return nil
	}
	first := n.entries[0].wake
	last := first
	for i := range n.entries {
		first = min(first, n.entries[i].wake)
		last = max(last, n.entries[i].wake)
	}
	indexBits := bits.Len(uint(len(n.entries)))
	dropped := max(bits.Len64(uint64(last-first))+indexBits-64, 0)
	n.order = n.order[:0]
	for i := range n.entries {
		n.order = append(n.order, uint64(n.entries[i].wake-first)>>dropped<<indexBits|uint64(i))
	}
	slices.Sort(n.order)
	for i := range n.order {
		n.order[i] &= 1<<indexBits - 1
	}
	return n.order
}

func (n *newEntries) reset() {
	n.data = n.data[:0]
	n.entries = n.entries[:0]
}
