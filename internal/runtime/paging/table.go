package paging

import "runtime"

// hashTable is a multimap from the 32-bit hash of a key to a location of 32 bits, which is never 0. It has no pointers.
// A slot holds the hash in its upper half. Collisions are resolved by linear probing.
type hashTable struct {
	slots []uint64
	used  int
}

// A table is resized to be half full once its load leaves these bounds, in percent. So an entry takes at most 19 bytes.
const (
	minLoad  = 43
	maxLoad  = 75
	minSlots = 8
)

// home returns where the search for a slot begins. It ascends with the hash, so resizing writes the slots in order.
func (t *hashTable) home(slot uint64) int { return int(slot >> 32 * uint64(len(t.slots)) >> 32) }

func (t *hashTable) after(i int) int {
	if i+1 == len(t.slots) {
		return 0
	}
	return i + 1
}

// fit resizes the table, if that is needed for it to hold n entries. It must not have more than n.
func (t *hashTable) fit(n int) {
	size := len(t.slots)
	if 100*n <= maxLoad*size && (100*n >= minLoad*size || size <= minSlots) {
		return
	}
	old := t.slots
	*t = hashTable{slots: make([]uint64, max(2*n, minSlots))}
	for _, slot := range old {
		if slot != 0 {
			t.insert(slot)
		}
	}
}

// insert adds a slot, for which fit has made room.
func (t *hashTable) insert(slot uint64) {
	i := t.home(slot)
	for t.slots[i] != 0 {
		i = t.after(i)
	}
	t.slots[i] = slot
	t.used++
}

// remove removes a slot, and moves later ones back so that no search ends at the gap.
func (t *hashTable) remove(slot uint64) {
	gap := t.home(slot)
	for t.slots[gap] != slot {
		if t.slots[gap] == 0 {
			panic("paging: the index lacks an entry of a page")
		}
		gap = t.after(gap)
	}
	for i := t.after(gap); t.slots[i] != 0; i = t.after(i) {
		if t.distance(t.home(t.slots[i]), i) >= t.distance(gap, i) {
			t.slots[gap] = t.slots[i]
			gap = i
		}
	}
	t.slots[gap] = 0
	t.used--
}

// distance returns the number of steps from one index to another.
func (t *hashTable) distance(from, to int) int {
	if to < from {
		return to - from + len(t.slots)
	}
	return to - from
}

// eachLocation calls f with each location that has one of the hashes. Those are slots without a location.
func (t *hashTable) eachLocation(hashes []uint64, f func(location uint32)) {
	if t.used == 0 {
		return
	}
	t.prefetch(hashes)
	for _, hash := range hashes {
		for i := t.home(hash); t.slots[i] != 0; i = t.after(i) {
			if t.slots[i]>>32 == hash>>32 {
				f(uint32(t.slots[i]))
			}
		}
	}
}

// prefetch loads the homes of some slots into the processor's cache. These misses overlap, whereas those of searches
// follow one another.
func (t *hashTable) prefetch(slots []uint64) {
	if len(t.slots) == 0 {
		return
	}
	var sum uint64
	for _, slot := range slots {
		sum += t.slots[t.home(slot)]
	}
	runtime.KeepAlive(sum)
}
