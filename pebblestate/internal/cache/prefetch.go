package cache

import (
	"math/bits"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/state"
)

// Finding a key in a resident shard takes about eight loads that miss the processor's caches, and each needs the result
// of the one before. A small batch has too few keys in a shard for one search to help the next. So the searches of
// several shards are first run side by side, which lets their misses overlap. That only warms the caches, and no result
// depends on it.

// PrefetchKeys is the most keys that are prefetched at once.
const PrefetchKeys = 64

// ShardKey is a key with its shard.
type ShardKey struct {
	Shard int
	Key   []byte
}

// prefetchWrites prefetches the keys of a few shards from first on, and returns the shard that follows those.
func (c *Cache) prefetchWrites(shards [][]state.Write, first int) (end int) {
	if c.budget.residency.used.Load() == 0 {
		return len(shards)
	}
	keys := make([]ShardKey, 0, PrefetchKeys)
	for end = first; end < len(shards) && len(keys) < cap(keys)/2; end++ {
		for i := range min(len(shards[end]), cap(keys)-len(keys)) {
			keys = append(keys, ShardKey{end, shards[end][i].Key})
		}
	}
	c.Prefetch(keys)
	return end
}

// leafSearch is a binary search for a key among the leaves from low to low+size.
type leafSearch struct {
	shard     *cacheShard
	head      keyHead
	low, size int
}

// Prefetch loads the leaves of some keys. It skips the shards that are locked, so it cannot deadlock.
func (c *Cache) Prefetch(keys []ShardKey) {
	searches := make([]leafSearch, 0, PrefetchKeys)
	var locked *cacheShard // the last one
	for _, k := range keys {
		if s := &c.shards[k.Shard]; s == locked || s.lockRows() {
			locked = s
			searches = append(searches, leafSearch{shard: s, head: headOf(k.Key), size: len(s.rows.leaves)})
		}
	}
	findLeaves(searches)
	for i := range searches {
		mem.Prefetch(searches[i].shard.rows.leaves[searches[i].low])
	}
	for i := range searches {
		if s := searches[i].shard; i == 0 || s != searches[i-1].shard {
			s.mu.Unlock()
		}
	}
}

// lockRows locks the shard if it has resident rows, and if that needs no waiting.
func (s *cacheShard) lockRows() bool {
	if !s.mu.TryLock() {
		return false
	}
	if len(s.rows.leaves) == 0 {
		s.mu.Unlock()
		return false
	}
	return true
}

// findLeaves takes one step of each search in turn. No branch depends on a load, because a wrong prediction would
// discard the loads that follow. Among leaves with the head of the key, it finds the last.
func findLeaves(searches []leafSearch) {
	for widest := 2; widest > 1; {
		widest = 0
		for i := range searches {
			s := &searches[i]
			half := s.size / 2
			middle := s.shard.rows.heads[s.low+half]
			_, before := bits.Sub64(s.head.low, middle.low, 0)
			_, before = bits.Sub64(s.head.high, middle.high, before)
			s.low += half & int(before-1)
			s.size -= half
			widest = max(widest, s.size)
		}
	}
}
