package cache

import (
	"bytes"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// Gap is a range of keys, From <= key < To, in which a shard of an index has no row. Until a compaction removes the
// entries of deleted rows, an iterator must step over them. The store's cursor does that once, and afterwards seeks past the gap.
//
// Invariant: a gap is empty in every version from Since on, because a commit splits the gaps that it writes to before it
// is published (TestGapsHideNoRow).
type Gap struct {
	From, To []byte
	Since    batch.Txid
}

const maxGaps = 256 // in a shard

// FirstGapAfter returns the position of the first of the sorted gaps that ends after a key.
func FirstGapAfter(gaps []Gap, key []byte) int {
	return sort.Search(len(gaps), func(i int) bool { return bytes.Compare(gaps[i].To, key) > 0 })
}

// WithGap returns a new list with g, which is merged with the gaps that it overlaps. If the list would exceed maxGaps,
// the oldest other gap is dropped.
func WithGap(gaps []Gap, g Gap) []Gap {
	first := FirstGapAfter(gaps, g.From)
	end := first
	for ; end < len(gaps) && bytes.Compare(gaps[end].From, g.To) < 0; end++ {
		if bytes.Compare(gaps[end].From, g.From) < 0 {
			g.From = gaps[end].From
		}
		if bytes.Compare(gaps[end].To, g.To) > 0 {
			g.To = gaps[end].To
		}
		g.Since = max(g.Since, gaps[end].Since)
	}
	gaps = slices.Concat(gaps[:first], []Gap{g}, gaps[end:])
	if len(gaps) <= maxGaps {
		return gaps
	}
	oldest := (first + 1) % len(gaps) // never g
	for i := range gaps {
		if i != first && gaps[i].Since < gaps[oldest].Since {
			oldest = i
		}
	}
	return slices.Delete(gaps, oldest, oldest+1)
}

// Gaps returns the gaps of a shard in the version with the given txid. The list is never modified.
func (c *Cache) Gaps(shard int, txid batch.Txid) []Gap {
	s := c.shards.find(shard)
	if s == nil {
		return nil
	}
	s.mu.Lock()
	all := s.gaps
	s.mu.Unlock()
	if later := func(g Gap) bool { return g.Since > txid }; slices.ContainsFunc(all, later) {
		return slices.DeleteFunc(slices.Clone(all), later)
	}
	return all
}

// AddGap keeps a gap, unless a commit has written to the shard's index since the version in which it was found.
func (c *Cache) AddGap(shard int, g Gap) {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexed <= g.Since {
		s.gaps = WithGap(s.gaps, g)
	}
}

// SplitGaps takes the keys that a batch writes out of the gaps. It must precede the publication of txid.
func (c *Cache) SplitGaps(set *state.WriteSet, txid batch.Txid) {
	c.shards.noteCommit(txid)
	for shard, writes := range set.Shards {
		s := c.shards.find(shard)
		if s == nil {
			continue
		}
		if set.Spilled != nil {
			s.forgetGaps(txid)
		} else if n := len(writes); n > 0 && state.IsIndexKey(writes[n-1].Key) {
			s.splitGaps(writes, txid)
		}
	}
}

func (s *cacheShard) forgetGaps(txid batch.Txid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gaps, s.indexed = nil, txid
}

func (s *cacheShard) splitGaps(writes []state.Write, txid batch.Txid) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.indexed = txid
	if s.resident { // its readers seldom need the gaps
		s.gaps = nil
	}
	if !fillsGap(s.gaps, writes) {
		return
	}
	kept := make([]Gap, 0, len(s.gaps)+1)
	keep := func(g Gap) {
		if bytes.Compare(g.From, g.To) < 0 {
			kept = append(kept, g)
		}
	}
	for _, g := range s.gaps {
		writes = writes[sort.Search(len(writes), func(i int) bool { return bytes.Compare(writes[i].Key, g.From) >= 0 }):]
		for ; len(writes) > 0 && bytes.Compare(writes[0].Key, g.To) < 0 && len(kept) <= maxGaps; writes = writes[1:] {
			if w := &writes[0]; w.Op != state.Delete {
				after := append(slices.Clone(w.Key), 0)
				keep(Gap{g.From, after[:len(w.Key)], g.Since})
				g.From = after
			}
		}
		keep(g)
		if len(kept) > maxGaps {
			kept = nil
			break
		}
	}
	s.gaps = kept
}

// fillsGap reports whether any of the sorted writes adds a row to a gap.
func fillsGap(gaps []Gap, writes []state.Write) bool {
	for i := 0; i < len(writes) && len(gaps) > 0; i++ {
		w := &writes[i]
		gaps = gaps[FirstGapAfter(gaps, w.Key):]
		if w.Op != state.Delete && len(gaps) > 0 && bytes.Compare(gaps[0].From, w.Key) <= 0 {
			return true
		}
	}
	return false
}
