package spill

import (
	"bytes"
	"slices"
)

// SortPart sorts one part of some runs on disk. Entries with equal keys keep their order. It returns runs for Merge, which
// the caller may free, and the number of their entries. They are readable for as long as the given runs are.
//
// The first blocks are not written again if they are in order already. That is usual for the copy of a table, and for a
// shard with one large key.
func (s *Space) SortPart(runs []*Run, part int) (sorted []*Run, entries int) {
	var blocks []block
	for _, r := range runs {
		from, to := r.span(part)
		blocks = append(blocks, r.blocks[from:to]...)
	}
	ordered, entries := s.borrow(blocks).orderedBlocks()
	sorter := s.NewSorter()
	for c := Scan([]*Run{s.borrow(blocks[ordered:])}, part); c.Next(); { // the space records any error
		sorter.Add(part, c.Entry)
		entries++
	}
	all := slices.Concat([]*Run{s.borrow(blocks[:ordered])}, sorter.Runs())
	sorted = Reduce(all, part)
	Free(slices.DeleteFunc(all, func(r *Run) bool { return slices.Contains(sorted, r) })...)
	return sorted, entries
}

// borrow returns a run that consists of the blocks of other runs. Its Size is zero.
func (s *Space) borrow(blocks []block) *Run { return &Run{space: s, blocks: blocks, borrowed: true} }

// orderedBlocks returns how many of the first blocks are in key order, and the number of their entries.
func (r *Run) orderedBlocks() (blocks, entries int) {
	var data, lastKey []byte
	for i, b := range r.blocks {
		var err error
		if data, err = r.readInto(data, b); err != nil {
			return i, entries
		}
		e := Entry{Key: lastKey}
		inBlock := 0
		for rest := data; len(rest) > 0; inBlock++ {
			previous := e.Key
			rest = e.Decode(rest)
			if bytes.Compare(previous, e.Key) > 0 {
				return i, entries
			}
		}
		lastKey = append(lastKey[:0], e.Key...)
		entries += inBlock
	}
	return len(r.blocks), entries
}
