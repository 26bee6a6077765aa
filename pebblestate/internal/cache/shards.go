package cache

import (
	"iter"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
)

// shardSet allocates each shard of a Cache when it is first read. A pipeline has about ten states for each table with
// a view, and most of their shards are never read.
//
// A commit skips the shards that do not exist. That equals a commit before the shard's first read, which caches nothing.
type shardSet struct {
	count int
	slots atomic.Pointer[[]atomic.Pointer[cacheShard]] // nil until a shard exists

	mu      sync.Mutex // guards indexed and the creation of shards; a leaf
	indexed batch.Txid // the initial cacheShard.indexed of a new shard
}

// find returns a shard, or nil if it does not exist yet.
func (set *shardSet) find(shard int) *cacheShard {
	if slots := set.slots.Load(); slots != nil {
		return (*slots)[shard].Load()
	}
	return nil
}

// get returns a shard, and creates it if necessary.
func (set *shardSet) get(shard int) *cacheShard {
	if s := set.find(shard); s != nil {
		return s
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	if set.slots.Load() == nil {
		set.slots.Store(new(make([]atomic.Pointer[cacheShard], set.count)))
	}
	slot := &(*set.slots.Load())[shard]
	if slot.Load() == nil {
		slot.Store(&cacheShard{indexed: set.indexed})
	}
	return slot.Load()
}

// all yields the shards that exist, with their numbers.
func (set *shardSet) all() iter.Seq2[int, *cacheShard] {
	return func(yield func(int, *cacheShard) bool) {
		for i := range set.count {
			if s := set.find(i); s != nil && !yield(i, s) {
				return
			}
		}
	}
}

// noteCommit makes the shards that are created from now on assume that a commit has written to their index.
func (set *shardSet) noteCommit(txid batch.Txid) {
	set.mu.Lock()
	defer set.mu.Unlock()
	set.indexed = txid
}
