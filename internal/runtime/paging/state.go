package paging

import (
	"cmp"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Config configures the pages of a pipeline. No result depends on it.
type Config struct {
	// IndexBytes is the memory for the indexes of all states, which each shard gets an equal part of. A shard that has
	// used its part gives further keys rows of their own. 0 means no limit, and NoIndex gives all keys rows.
	IndexBytes int64
	// RecentBytes is the memory for the newest pages of all states. 0 means defaultRecentBytes.
	RecentBytes int64
	// Sizes is zero except in tests.
	Sizes Sizes
}

const defaultRecentBytes = 128 << 20

// NoIndex is the Config.IndexBytes that turns pages off.
const NoIndex = -1

// Sizes are the thresholds of the layout. A field that is 0 has its default.
type Sizes struct {
	// Page is the size in bytes at which a page is full. Keys and values that are larger than half of it get rows.
	Page int
	// Tail is the size in bytes at which the tail becomes a page. A batch rewrites the tail of each shard that it changes.
	Tail int
	// Chunk is how many bytes of a shard's new entries are sorted by their timers at a time.
	Chunk int
	// Evicted is the least number of entries that a batch moves out of a shard whose index would be too large.
	Evicted int
	// Counted is how many rows of a shard a batch counts, if the head does not cover them.
	Counted int
	// DroppedHashBits makes hashes collide.
	DroppedHashBits int
}

const (
	pageBytes  = 4 << 10
	tailBytes  = 1 << 10
	chunkBytes = 256 << 10
	minEvicted = 4096
	maxCounted = 8192
)

func (s Sizes) withDefaults() Sizes {
	s.Page = cmp.Or(s.Page, pageBytes)
	s.Tail = cmp.Or(s.Tail, tailBytes)
	s.Chunk = cmp.Or(s.Chunk, chunkBytes)
	s.Evicted = cmp.Or(s.Evicted, minEvicted)
	s.Counted = cmp.Or(s.Counted, maxCounted)
	return s
}

// hash returns a word with the hash of a key in its upper half. The lower bits of the same hash choose the shard.
func (s *Sizes) hash(key []byte) uint64 {
	dropped := 32 + s.DroppedHashBits
	return xxhash.Sum64(key) >> dropped << dropped
}

// The memory that the index takes, at most.
const (
	entryCost = 19
	pageCost  = 80
	// maxShardBytes keeps the handles of pages within the bits that a location has for them.
	maxShardBytes = pageCost << (32 - positionBits - 2)
)

// State is what a process keeps in memory about the pages of one state in one store. It is safe for concurrent use.
type State struct {
	sizes   Sizes
	limit   int64 // the memory for the index of a shard; 0 if the state gets no pages
	indexes []shardIndex
	heads   [][]byte // the keys, by shard

	overflowed atomic.Bool

	// These are set if the operator is a plan.Nesting. Only those have had runs.
	directories [][]byte // by shard
	keyColumns  int
}

// NewState returns the pages of one of a pipeline's n states that share the memory of a Config. nests says that the
// operator is a plan.Nesting.
func NewState(cfg Config, n int, schema *state.Schema, nests bool, shards int) *State {
	s := &State{sizes: cfg.Sizes.withDefaults(), limit: maxShardBytes, indexes: make([]shardIndex, shards)}
	if cfg.IndexBytes != 0 {
		s.limit = min(s.limit, max(cfg.IndexBytes, 0)/int64(n*shards))
	}
	for shard := range shards {
		s.heads = append(s.heads, headKey(shard))
		s.indexes[shard].recentBytes = cmp.Or(cfg.RecentBytes, defaultRecentBytes) / int64(n*shards)
	}
	if nests {
		s.directories = directoryKeys(schema, shards)
		s.keyColumns = len(schema.Key)
	}
	return s
}

// isNode reports whether a key that is not in an index has more columns than the operator's keys.
func (s *State) isNode(key []byte) bool {
	if s.directories == nil {
		return false
	}
	for range s.keyColumns {
		var err error
		if _, key, err = value.ViewKey(key); err != nil {
			return false
		}
	}
	return len(key) > 0
}
