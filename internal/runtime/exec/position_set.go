package exec

import (
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/sorting"
	"github.com/tridentd/tridentd/txstate"
)

// positionSet holds the position of each partition. A source may have many thousands of files, and mirrors get all
// positions after each batch, so it sorts only the partitions that are new. The zero value is empty.
type positionSet struct {
	byPartition map[batch.Partition]*txstate.SavedPosition
	sorted      []*txstate.SavedPosition
	added       []*txstate.SavedPosition // those that sorted lacks
}

func (s *positionSet) of(p batch.Partition) (txstate.SavedPosition, bool) {
	if at := s.byPartition[p]; at != nil {
		return *at, true
	}
	return txstate.SavedPosition{}, false
}

func (s *positionSet) put(p txstate.SavedPosition) {
	at := s.byPartition[p.Partition]
	if at == nil {
		if s.byPartition == nil {
			s.byPartition = map[batch.Partition]*txstate.SavedPosition{}
		}
		at = new(txstate.SavedPosition)
		s.byPartition[p.Partition] = at
		s.added = append(s.added, at)
	}
	*at = p
}

// remove drops partitions, and frees their memory.
func (s *positionSet) remove(gone []batch.Partition) {
	for _, p := range gone {
		delete(s.byPartition, p)
	}
	var rest positionSet
	for _, at := range slices.Concat(s.sorted, s.added) {
		if s.byPartition[at.Partition] != nil {
			rest.put(*at)
		}
	}
	*s = rest
}

// inOrder returns a copy of the positions, in partition order.
func (s *positionSet) inOrder() []txstate.SavedPosition {
	if len(s.added) > 0 {
		s.mergeAdded()
	}
	all := make([]txstate.SavedPosition, len(s.sorted))
	for i, at := range s.sorted {
		all[i] = *at
	}
	return all
}

func (s *positionSet) mergeAdded() {
	compare := func(a, b *txstate.SavedPosition) int { return a.Compare(b.Partition) }
	sorting.Sort(s.added, compare)
	merged := make([]*txstate.SavedPosition, 0, len(s.byPartition))
	rest := s.sorted
	for _, at := range s.added {
		before, _ := slices.BinarySearchFunc(rest, at, compare)
		merged = append(merged, rest[:before]...)
		merged = append(merged, at)
		rest = rest[before:]
	}
	merged = append(merged, rest...)
	s.sorted = merged
	s.added = nil
}
