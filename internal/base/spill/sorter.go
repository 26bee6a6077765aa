package spill

import (
	"iter"
	"math/bits"
	"slices"

	"github.com/tridentd/tridentd/internal/base/keysort"
)

// WriteSorted writes n entries as a run, sorted by part and key. Entries with equal keys keep their order.
func (s *Space) WriteSorted(n int, partOf func(i int) int, entry func(i int) Entry) *Run {
	w := s.NewWriter()
	for part, e := range inOrder(n, partOf, entry) {
		w.Add(part, e)
	}
	return w.Flush()
}

// inOrder yields n entries with their parts, in the order of WriteSorted. The result can be used once.
func inOrder(n int, partOf func(i int) int, entry func(i int) Entry) iter.Seq2[int, Entry] {
	parts, ends := make([]int32, n), []int{}
	for i := range parts {
		part := partOf(i)
		if part >= len(ends) {
			ends = append(ends, make([]int, part+1-len(ends))...)
		}
		parts[i] = int32(part)
		ends[part]++
	}
	at := 0
	for part, count := range ends { // turn the counts into start offsets; the next loop advances them to the ends
		ends[part], at = at, at+count
	}
	order, index := make([]uint64, n), uint64(1)<<bits.Len(uint(n))-1
	for i, part := range parts {
		order[ends[part]] = uint64(i)
		ends[part]++
	}
	keyOf := func(word uint64) []byte { return entry(int(word & index)).Key }
	return func(yield func(int, Entry) bool) {
		from := 0
		for part, to := range ends {
			keysort.Sort(order[from:to], index, keyOf)
			for _, word := range order[from:to] {
				if !yield(part, entry(int(word&index))) {
					return
				}
			}
			from = to
		}
	}
}

// Sorter sorts any number of entries by key, within Space.Piece bytes of memory. Entries with equal keys keep their
// order.
type Sorter struct {
	space   *Space
	data    []byte
	entries []buffered
	runs    []*Run
}

// buffered is an entry in Sorter.data.
type buffered struct {
	key, value, end int
	part            int32
	tag             byte
}

const bufferedBytes = 32

// NewSorter returns an empty sorter.
func (s *Space) NewSorter() *Sorter { return &Sorter{space: s} }

// Add copies an entry. Parts may come in any order.
func (s *Sorter) Add(part int, e Entry) {
	at := len(s.data)
	// Double the buffers: append would copy a large one for each quarter that it grows.
	room := s.space.pool.piece - at - bufferedBytes*len(s.entries)
	if len(e.Key)+len(e.Value) > cap(s.data)-at {
		s.data = slices.Grow(s.data, min(at, room))
	}
	if len(s.entries) == cap(s.entries) {
		s.entries = slices.Grow(s.entries, min(len(s.entries), room/bufferedBytes))
	}
	s.data = append(s.data, e.Key...)
	s.data = append(s.data, e.Value...)
	s.entries = append(s.entries, buffered{key: at, value: at + len(e.Key), end: len(s.data), part: int32(part), tag: e.Tag})
	if len(s.data)+bufferedBytes*len(s.entries) >= s.space.pool.piece {
		s.spill()
	}
}

func (s *Sorter) spill() {
	run := s.space.WriteSorted(len(s.entries), func(i int) int { return int(s.entries[i].part) }, func(i int) Entry {
		b := &s.entries[i]
		return Entry{Tag: b.tag, Key: s.data[b.key:b.value], Value: s.data[b.value:b.end]}
	})
	s.runs = append(s.runs, run)
	s.data = s.data[:0]
	s.entries = s.entries[:0]
}

// Runs returns all entries so far as sorted runs, oldest first, and frees the sorter's buffers.
func (s *Sorter) Runs() []*Run {
	if len(s.entries) > 0 {
		s.spill()
	}
	s.data, s.entries = nil, nil
	return s.runs
}

// Drain empties the sorter, and returns a cursor over its entries, which must all be in part 0. Their disk space is freed
// once they are read to the end.
func (s *Sorter) Drain() *Cursor {
	runs := s.Runs()
	s.runs = nil
	c := s.space.Sorted(runs, 0)
	c.owned = append(c.owned, runs...)
	return c
}
