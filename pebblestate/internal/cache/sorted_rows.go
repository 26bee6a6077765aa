package cache

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/mem"
)

// sortedRows is an ordered map of small rows, in two levels. Its leaves are plain bytes, so a row takes four bytes
// beyond its key and value, the garbage collector has nothing to scan, and a search touches few cache lines. Writes
// change the leaves in place, so the slices that reads return are valid only until the next write.
type sortedRows struct {
	leaves []leafEntry // in key order
	bytes  int64       // the memory in use
}

// leafEntry keeps a leaf next to its head, so that a search has loaded both when it ends.
type leafEntry struct {
	head keyHead // of the first key
	rows []byte  // in key order; never empty
}

// A row is the lengths of its key and its value in two bytes each, the key, and the value.
const (
	rowHeader   = 4
	maxRowBytes = 4 << 10

	leafBytes    = 448 // the size up to which add fills a leaf
	maxLeafBytes = 768 // the size beyond which a leaf is split
	leafSlack    = 64  // the least room to grow that a leaf is given
	leafOverhead = 64  // the size of a leafEntry, with its share of the spare capacity
	// maxLeaves bounds what a split must move.
	maxLeaves = 32 << 10
)

// keyHead is the first 16 bytes of a key, padded with zeros. If two heads differ, they sort as their keys do.
type keyHead struct{ high, low uint64 }

func headOf(key []byte) keyHead {
	const word = 8
	if len(key) < word {
		var padded [word]byte
		copy(padded[:], key)
		return keyHead{high: binary.BigEndian.Uint64(padded[:])}
	}
	n := min(len(key), 2*word)
	last := binary.BigEndian.Uint64(key[n-word : n]) // it may overlap the first word
	return keyHead{binary.BigEndian.Uint64(key), last << (8 * uint(2*word-n))}
}

// atMost returns 1 if h is not greater than other, and otherwise 0. It does not branch.
func (h keyHead) atMost(other keyHead) int {
	_, borrow := bits.Sub64(other.low, h.low, 0)
	_, borrow = bits.Sub64(other.high, h.high, borrow)
	return 1 - int(borrow)
}

// rowAt returns the row that starts at leaf[at], and its end.
func rowAt(leaf []byte, at int) (key, value []byte, end int) {
	lengths := binary.LittleEndian.Uint32(leaf[at:])
	keyEnd := at + rowHeader + int(lengths&0xffff)
	end = keyEnd + int(lengths>>16)
	return leaf[at+rowHeader : keyEnd], leaf[keyEnd:end], end
}

func appendRow(dst, key, value []byte) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(key))|uint32(len(value))<<16)
	return append(append(dst, key...), value...)
}

// takes reports whether a row may be added or put.
func (r *sortedRows) takes(key, value []byte) bool {
	return len(key)+len(value) <= maxRowBytes && len(r.leaves) < maxLeaves
}

// place is the position of a row, or the end of a leaf.
type place struct{ leaf, at int }

// startsAfter reports whether the first key of a leaf is greater than key, whose head is given.
func (r *sortedRows) startsAfter(leaf int, head keyHead, key []byte) bool {
	if h := r.leaves[leaf].head; h != head {
		return h.high > head.high || h.high == head.high && h.low > head.low
	}
	first, _, _ := rowAt(r.leaves[leaf].rows, 0)
	return bytes.Compare(first, key) > 0
}

// leafFor returns the last leaf whose head is not greater than head, or the first leaf.
//
// The heads are rarely in the processor's cache. Each step therefore compares three, whose loads overlap.
func (r *sortedRows) leafFor(head keyHead) int {
	leaves := r.leaves
	low := 0
	n := len(leaves) // the result is among the n leaves from low on
	for n >= 4 {
		step := n / 4
		passed := leaves[low+step].head.atMost(head)
		passed += leaves[low+2*step].head.atMost(head)
		passed += leaves[low+3*step].head.atMost(head)
		low += passed * step
		n -= 3 * step
	}
	for ; n > 1; n-- {
		low += leaves[low+1].head.atMost(head)
	}
	return low
}

// leafOf returns the last leaf that does not start after a key, or the first leaf.
func (r *sortedRows) leafOf(key []byte) int {
	head := headOf(key)
	low := r.leafFor(head)
	high := low + 1
	// If several leaves have the key's head, their first keys decide.
	for step := 1; low > 0 && r.leaves[low].head == head; step *= 2 {
		low = max(low-step, 0)
	}
	for high-low > 1 {
		if middle := (low + high) / 2; r.startsAfter(middle, head, key) {
			high = middle
		} else {
			low = middle
		}
	}
	return low
}

// find returns the place at which a key is, or would be inserted.
func (r *sortedRows) find(key []byte) (p place, found bool) {
	if len(r.leaves) == 0 {
		return place{}, false
	}
	leaf := r.leafOf(key)
	mem.Prefetch(r.leaves[leaf].rows) // otherwise the scan would wait for each cache line in turn
	return r.scan(place{leaf: leaf}, key)
}

// findFrom is find for a key that is greater than all rows before p. It is faster if the key is in the leaf of p.
func (r *sortedRows) findFrom(p place, key []byte) (_ place, found bool) {
	if next := p.leaf + 1; next < len(r.leaves) && !r.startsAfter(next, headOf(key), key) {
		return r.find(key)
	}
	return r.scan(p, key)
}

// scan moves to the first row of the leaf whose key is not less than key, or to its end.
func (r *sortedRows) scan(p place, key []byte) (_ place, found bool) {
	for leaf := r.leaves[p.leaf].rows; p.at < len(leaf); {
		k, _, end := rowAt(leaf, p.at)
		if order := bytes.Compare(k, key); order >= 0 {
			return p, order == 0
		}
		p.at = end
	}
	return p, false
}

// from returns the first row at or after a place. The key is nil if there is none.
func (r *sortedRows) from(p place) (key, value []byte) {
	if p.at == len(r.leaves[p.leaf].rows) {
		p = place{leaf: p.leaf + 1}
	}
	if p.leaf < len(r.leaves) {
		key, value, _ = rowAt(r.leaves[p.leaf].rows, p.at)
	}
	return key, value
}

// before returns the last row before a place. The key is nil if there is none.
func (r *sortedRows) before(p place) (key, value []byte) {
	if p.at == 0 && p.leaf > 0 {
		p = place{p.leaf - 1, len(r.leaves[p.leaf-1].rows)}
	}
	for at := 0; at < p.at; {
		key, value, at = rowAt(r.leaves[p.leaf].rows, at)
	}
	return key, value
}

// get returns the value of a key, or nil.
func (r *sortedRows) get(key []byte) (value []byte) {
	if p, found := r.find(key); found {
		_, value = r.from(p)
	}
	return value
}

// add appends a row whose key is greater than all others.
func (r *sortedRows) add(key, value []byte) {
	last, size := len(r.leaves)-1, rowHeader+len(key)+len(value)
	if last >= 0 && len(r.leaves[last].rows)+size <= leafBytes {
		r.leaves[last].rows = appendRow(r.leaves[last].rows, key, value)
		return
	}
	r.insertLeaf(last+1, appendRow(newLeaf(nil, max(size, leafBytes)), key, value))
}

// putAt sets the value of a key, given the results of find. The value must not be a part of a leaf.
func (r *sortedRows) putAt(p place, found bool, key, value []byte) {
	if len(r.leaves) == 0 {
		r.insertLeaf(0, appendRow(newLeaf(nil, rowHeader+len(key)+len(value)), key, value))
		return
	}
	leaf, end := r.leaves[p.leaf].rows, p.at
	if found {
		_, _, end = rowAt(leaf, p.at)
	}
	newEnd := p.at + rowHeader + len(key) + len(value)
	if last := p.leaf == len(r.leaves)-1 && p.at == len(leaf); last && newEnd > leafBytes {
		r.add(key, value) // ascending keys fill their leaves, and need no split
		return
	}
	if newEnd != end {
		size := len(leaf) + newEnd - end
		if size > cap(leaf) {
			leaf = newLeaf(leaf, size)
		}
		copy(leaf[newEnd:size], leaf[end:])
		leaf = leaf[:size]
	}
	appendRow(leaf[:p.at], key, value)
	r.setLeaf(p, leaf)
	if len(leaf) > maxLeafBytes {
		r.split(p.leaf)
	}
}

// deleteAt removes the row at a place.
func (r *sortedRows) deleteAt(p place) {
	leaf := r.leaves[p.leaf].rows
	_, _, end := rowAt(leaf, p.at)
	leaf = append(leaf[:p.at], leaf[end:]...)
	switch {
	case len(leaf) == 0:
		r.deleteLeaf(p.leaf)
	case len(leaf)+leafSlack < cap(leaf)/4:
		r.setLeaf(p, newLeaf(leaf, len(leaf)))
	default:
		r.setLeaf(p, leaf)
	}
}

// newLeaf copies rows to a leaf that has room for more than size bytes.
func newLeaf(rows []byte, size int) []byte {
	return append(slices.Grow([]byte(nil), size+leafSlack), rows...)
}

// setLeaf stores a leaf that has changed at p.
func (r *sortedRows) setLeaf(p place, leaf []byte) {
	r.bytes += int64(cap(leaf) - cap(r.leaves[p.leaf].rows))
	r.leaves[p.leaf].rows = leaf
	if p.at == 0 {
		first, _, _ := rowAt(leaf, 0)
		r.leaves[p.leaf].head = headOf(first)
	}
}

func (r *sortedRows) insertLeaf(i int, leaf []byte) {
	first, _, _ := rowAt(leaf, 0)
	r.leaves = slices.Insert(r.leaves, i, leafEntry{headOf(first), leaf})
	r.bytes += int64(cap(leaf)) + leafOverhead
}

func (r *sortedRows) deleteLeaf(i int) {
	r.bytes -= int64(cap(r.leaves[i].rows)) + leafOverhead
	r.leaves = slices.Delete(r.leaves, i, i+1)
	if len(r.leaves) < cap(r.leaves)/3 { // bytes counts only a little spare capacity
		r.leaves = append([]leafEntry(nil), r.leaves...)
	}
}

// split divides a leaf near its middle, unless it has only one row.
func (r *sortedRows) split(i int) {
	leaf, cut := r.leaves[i].rows, 0
	for cut < len(leaf)/2 {
		_, _, end := rowAt(leaf, cut)
		if end == len(leaf) {
			break
		}
		cut = end
	}
	if cut > 0 {
		r.insertLeaf(i+1, newLeaf(leaf[cut:], len(leaf)-cut))
		r.setLeaf(place{leaf: i}, newLeaf(leaf[:cut], cut))
	}
}
