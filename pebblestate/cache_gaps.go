package pebblestate

import (
	"bytes"
	"slices"
	"sort"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// gap is a range of keys, from <= key < to, in which a shard of an index has no row. Until a compaction removes the
// entries of deleted rows, an iterator must step over them. A Cursor does that once, and afterwards seeks past the gap.
//
// Invariant: a gap is empty in every version from since on, because a commit splits the gaps that it writes to before it
// is published (TestGapsHideNoRow).
type gap struct {
	from, to []byte
	since    batch.Txid
}

const (
	minGapEntries = 32  // fewer are stepped over in about the time of a seek
	maxGaps       = 256 // in a shard
)

// afterIndexKeys returns a key that is greater than all keys of the rows of an index in a shard.
func afterIndexKeys(shard int) []byte {
	return append(appendShard([]byte{state.IndexMark}, shard), 0xff)
}

// firstGapAfter returns the position of the first of the sorted gaps that ends after a key.
func firstGapAfter(gaps []gap, key []byte) int {
	return sort.Search(len(gaps), func(i int) bool { return bytes.Compare(gaps[i].to, key) > 0 })
}

// withGap returns a new list in which g has absorbed the gaps that it overlaps. If that is too long, the oldest goes.
func withGap(gaps []gap, g gap) []gap {
	first := firstGapAfter(gaps, g.from)
	end := first
	for ; end < len(gaps) && bytes.Compare(gaps[end].from, g.to) < 0; end++ {
		if bytes.Compare(gaps[end].from, g.from) < 0 {
			g.from = gaps[end].from
		}
		if bytes.Compare(gaps[end].to, g.to) > 0 {
			g.to = gaps[end].to
		}
		g.since = max(g.since, gaps[end].since)
	}
	gaps = slices.Concat(gaps[:first], []gap{g}, gaps[end:])
	if len(gaps) <= maxGaps {
		return gaps
	}
	oldest := (first + 1) % len(gaps) // never g
	for i := range gaps {
		if i != first && gaps[i].since < gaps[oldest].since {
			oldest = i
		}
	}
	return slices.Delete(gaps, oldest, oldest+1)
}

// gaps returns the gaps of a shard in the version with the given txid. The list is never modified.
func (c *cache) gaps(shard int, txid batch.Txid) []gap {
	s := &c.shards[shard]
	s.mu.Lock()
	all := s.gaps
	s.mu.Unlock()
	if later := func(g gap) bool { return g.since > txid }; slices.ContainsFunc(all, later) {
		return slices.DeleteFunc(slices.Clone(all), later)
	}
	return all
}

// addGap keeps a gap, unless a commit has written to the shard's index since the version in which it was found.
func (c *cache) addGap(shard int, g gap) {
	s := &c.shards[shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.indexed <= g.since {
		s.gaps = withGap(s.gaps, g)
	}
}

// splitGaps takes the keys that a write sets out of the gaps.
func (w *write) splitGaps() {
	for i := range w.commits {
		for _, set := range w.commits[i].Sets {
			shards := w.states[set.State].cache.shards
			for shard, writes := range set.Shards {
				if set.Spilled != nil {
					shards[shard].forgetGaps(w.committed.txid)
				} else if n := len(writes); n > 0 && state.IsIndexKey(writes[n-1].Key) {
					shards[shard].splitGaps(writes, w.committed.txid)
				}
			}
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
	kept := make([]gap, 0, len(s.gaps)+1)
	keep := func(g gap) {
		if bytes.Compare(g.from, g.to) < 0 {
			kept = append(kept, g)
		}
	}
	for _, g := range s.gaps {
		writes = writes[sort.Search(len(writes), func(i int) bool { return bytes.Compare(writes[i].Key, g.from) >= 0 }):]
		for ; len(writes) > 0 && bytes.Compare(writes[0].Key, g.to) < 0 && len(kept) <= maxGaps; writes = writes[1:] {
			if w := &writes[0]; w.Op != state.Delete {
				after := append(slices.Clone(w.Key), 0)
				keep(gap{g.from, after[:len(w.Key)], g.since})
				g.from = after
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
func fillsGap(gaps []gap, writes []state.Write) bool {
	for i := 0; i < len(writes) && len(gaps) > 0; i++ {
		w := &writes[i]
		gaps = gaps[firstGapAfter(gaps, w.Key):]
		if w.Op != state.Delete && len(gaps) > 0 && bytes.Compare(gaps[0].from, w.Key) <= 0 {
			return true
		}
	}
	return false
}
