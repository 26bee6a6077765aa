package cache

import (
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/mem"
	"github.com/tridentd/tridentd/state"
)

// prefetchedBytes is how much of an entry Prefetch loads. That covers the key and the value of a small row.
const prefetchedBytes = 64

// Prefetch loads the memory that Get will read for some keys into the processor's cache. Get would wait for the slot of
// each key, and then for its entry. Here those waits overlap.
func (c *Cache) Prefetch(keys [][]byte) {
	var sought [64]struct {
		shard *cacheShard
		hash  uint64
	}
	for some := range slices.Chunk(keys, len(sought)) {
		n := 0
		for _, key := range some {
			if s := c.shards.find(state.ShardOf(key, c.shards.count)); s != nil {
				sought[n].shard = s
				sought[n].hash = xxhash.Sum64(key)
				n++
			}
		}
		for _, k := range sought[:n] {
			k.shard.mu.Lock()
			k.shard.values.prefetchSlot(k.hash)
			k.shard.mu.Unlock()
		}
		for _, k := range sought[:n] {
			k.shard.mu.Lock()
			k.shard.values.prefetchEntry(k.hash)
			k.shard.mu.Unlock()
		}
	}
}

func (l *valueLog) prefetchSlot(hash uint64) {
	if len(l.slots) > 0 {
		mem.PrefetchWord(&l.slots[l.home(hash)])
	}
}

// prefetchEntry loads the first entry that has the upper half of a hash. Unlike find, it does not wrap around.
func (l *valueLog) prefetchEntry(hash uint64) {
	for _, word := range l.slots[l.home(hash):] {
		if word == 0 {
			return
		}
		if (word^hash)>>32 == 0 {
			entry := l.log[int(uint32(word))-entryHeader:]
			mem.Prefetch(entry[:min(len(entry), prefetchedBytes)])
			return
		}
	}
}
