package cache

import (
	"bytes"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// Cache keeps committed values of one state, by shard. It is filled by commits, after their sync has returned, and by
// reads of committed versions. A nil value says that the key is absent.
//
// A read that began before a commit must not cache a value that the commit has replaced. Each shard therefore counts
// the commits that have touched it, and Fill drops its value if that count has changed since Get. This requires a
// commit to publish its version before it updates the cache. Between those two steps, a read of the old version could
// overwrite what a read of the new version has cached, so Fill also drops values from a version that is not current.
type Cache struct {
	budget *Budget
	shards shardSet
	queues queues
	sized  sync.Once
	// shardBytes is the average size of a shard in tables, when the state was first read.
	shardBytes atomic.Int64
	wanted     atomic.Bool // some shard is due to become resident
	hasLookups atomic.Bool

	// Only LoadShards uses these.
	loadRounds   int
	averageBytes int64 // a recent average size of a shard in tables
}

// Budget is the memory that all caches of a database share, in bytes. Key filters may take half as much again.
type Budget struct {
	limit   *atomic.Int64 // it never falls
	used    atomic.Int64  // the bytes that cached values take
	filters atomic.Int64  // the bytes that key filters take
	readers atomic.Int64  // the number of cache shards that have been read

	residency *Residency // has a limit of its own
}

// NewBudget returns a budget of limit bytes. The caller may raise the limit.
func NewBudget(limit *atomic.Int64, r *Residency) *Budget { return &Budget{limit: limit, residency: r} }

// Used returns the bytes that cached values take.
func (b *Budget) Used() int64 { return b.used.Load() }

// rowOverhead is about what a copy of a row takes beyond its key and value.
const rowOverhead = 48

// resize changes a shard's share from had to at most want bytes, and returns the new share. When memory is short, a
// shard that has more than the average gives some up, so that no state keeps the others out.
func (b *Budget) resize(had, want int64) int64 {
	for {
		used, limit := b.used.Load(), b.limit.Load()
		got := want
		if room := had + limit - used; want > room {
			got = min(room, max(limit/max(b.readers.Load(), 1), had/2))
		}
		if b.used.CompareAndSwap(used, used-had+got) {
			return got
		}
	}
}

// tryResize changes a shard's share from had to want bytes, and returns false instead if that would exceed the limit.
func (b *Budget) tryResize(had, want int64) bool {
	for {
		used := b.used.Load()
		if used-had+want > b.limit.Load() {
			return false
		}
		if b.used.CompareAndSwap(used, used-had+want) {
			return true
		}
	}
}

type cacheShard struct {
	mu sync.Mutex
	// While the shard is resident, values and keys are empty.
	shardCopy

	commits uint64
	read    bool // until the first read, commits do not fill the shard
	// unread counts the values that commits have added since a read last found one. Beyond maxUnread, as in a bulk load,
	// commits add no more.
	unread  int
	hasHit  bool // some read has found a value
	values  valueLog
	keys    keyFilter
	gaps    []Gap      // sorted; replaced, never modified
	indexed batch.Txid // the last commit that has written rows of an index

	// fetches counts the rows that lookups have read from the store. The next preload waits until it is fetchesDue.
	fetches, fetchesDue int
}

// New returns an empty cache.
func New(b *Budget, shards int) *Cache {
	return &Cache{budget: b, shards: shardSet{count: shards}}
}

// Get returns the cached value of a key. If found is false, the caller reads the store, and passes at to Fill.
func (c *Cache) Get(shard int, key []byte) (value []byte, found bool, at uint64) {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.resident {
		return bytes.Clone(s.rows.get(key)), true, 0
	}
	if !s.read {
		s.read = true
		c.budget.readers.Add(1)
	}
	hash := xxhash.Sum64(key)
	if s.keys.excludes(hash) {
		c.missed(s, 1)
		return nil, true, s.commits
	}
	value, found = s.values.get(c.budget, hash, key)
	if value != nil {
		s.unread = 0
		s.hasHit = true
	}
	if !found {
		c.missed(s, 1)
	}
	return value, found, s.commits
}

// Fill caches the value that a read has found in the store. It does nothing if a commit has touched the shard since
// Get, or if current reports that the version that was read is outdated. A positive result asks the caller to scan up
// to that many keys of the shard, and pass them to FillKeys.
func (c *Cache) Fill(shard int, key, value []byte, at uint64, current func() bool) (scan int) {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commits != at || !current() {
		return 0
	}
	s.values.put(c.budget, xxhash.Sum64(key), key, value)
	if value != nil {
		s.unread = 0
		s.hasHit = true
		return 0
	}
	// The hashes alone must not exceed the budget.
	return min(s.keys.missed(c.shardBytes.Load()), int(c.budget.limit.Load()/8))
}

// NoteSize records the size of the state on disk, which determines when a key filter is worth building. Only the first
// call invokes storedBytes.
func (c *Cache) NoteSize(storedBytes func() int64) {
	c.sized.Do(func() { c.shardBytes.Store(storedBytes() / int64(c.shards.count)) })
}

// FillKeys builds the shard's key filter from the hashes of all its keys. at and current are as for Fill.
func (c *Cache) FillKeys(shard int, hashes []uint64, at uint64, current func() bool) {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commits == at && current() {
		s.keys.build(c.budget, hashes, c.shards.count)
	}
}

// largeValue is the size beyond which a commit caches a value only in place of one of a similar size. Other large values
// are cached when they are read. Many never are, and each would evict many small ones.
const largeValue = 2 << 10

// maxUnread bounds cacheShard.unread. A commit that begins below it caches all its values, unless no read of the shard has
// ever found one.
const maxUnread = 128

// Commit applies what a batch has written. It must follow the publication of the version with the given number, and the
// calls must be in txid order.
func (c *Cache) Commit(version uint64, set *state.WriteSet) {
	if set.Spilled != nil {
		c.forget()
		return
	}
	c.queues.commit(set)
	for shard, writes := range set.Shards {
		if len(writes) == 0 && len(set.DropWindows) == 0 {
			continue
		}
		c.commitShard(version, shard, set.DropWindows, writes)
	}
}

// commitShard applies what a commit has done to a shard: first the dropped key prefixes, then the writes. number is the
// number of the commit's version.
func (c *Cache) commitShard(number uint64, shard int, dropped [][]byte, writes []state.Write) {
	s := c.shards.find(shard)
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.commits++
	if len(dropped) > 0 {
		s.evict(c.budget.residency)
	}
	c.commitCopy(s, number, writes)
	if s.resident || !s.read {
		return
	}
	if len(dropped) > 0 {
		s.values.dropPrefixes(dropped)
	}
	unwanted := s.unread >= maxUnread || !s.hasHit && len(writes) > maxUnread
	s.unread = min(s.unread+len(writes), maxUnread)
	for i := range writes {
		w := &writes[i]
		hash := xxhash.Sum64(w.Key)
		switch w.Op {
		case state.Set:
			s.keys.add(hash)
			if unwanted || len(w.Value) > largeValue && s.values.sizeOf(hash, w.Key) < len(w.Value)/4 {
				s.values.drop(hash, w.Key)
				continue
			}
			value := w.Value
			if value == nil {
				value = []byte{}
			}
			s.values.put(c.budget, hash, w.Key, value)
		case state.Merge:
			s.keys.add(hash)
			s.values.drop(hash, w.Key)
		case state.Delete:
			s.values.put(c.budget, hash, w.Key, nil)
		}
	}
}

// forget empties the cache, as is needed after a commit whose writes have spilled to disk.
func (c *Cache) forget() {
	c.queues.forget()
	for _, s := range c.shards.all() {
		s.mu.Lock()
		s.evict(c.budget.residency)
		s.forgetValues(c.budget)
		s.mu.Unlock()
	}
}

// forgetValues empties the cached values and the key filter, and drops the fills that are under way.
func (s *cacheShard) forgetValues(b *Budget) {
	s.commits++
	s.values = valueLog{share: b.resize(s.values.share, 0)}
	b.filters.Add(-8 * int64(len(s.keys.words)))
	s.keys = keyFilter{}
}

// Release gives up the share of the budget that the cache of a dropped state has.
func (c *Cache) Release() {
	c.forget()
	for _, s := range c.shards.all() {
		s.mu.Lock()
		if s.read {
			c.budget.readers.Add(-1)
		}
		s.read = false
		s.mu.Unlock()
	}
}
