package cache

import (
	"bytes"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/state"
)

// A shard of a state is resident if all its rows are in memory. Its reads, including those of absent keys and of
// ranges, then bypass Pebble, which takes several times as long even if its blocks are cached. Once the pipeline has
// caught up, the upkeep loads the shards that are read often enough (resident_load.go), and commits keep them current.
// A commit evicts a shard if it exceeds the memory limit, writes a large row, drops windows, or has spilled.
// States with lookups do not wait for the end of a backlog (lookup.go).
//
// Invariant: a resident shard matches every version from shardCopy.asOf on, except the version in Residency.updating
// (TestResidentShardsEqualPebble).

// Residency is what the resident shards of a database share.
type Residency struct {
	limit int64 // in bytes; 0: no shard is resident
	used  atomic.Int64
	merge MergeFunc

	// updating is the number of the version whose commit has not yet updated all shards, or 0.
	updating atomic.Uint64

	wanted atomic.Bool // some cache.wanted is set
	urgent atomic.Bool // the same, among the caches that have lookups
	signal func()      // is called when either is set
}

// MergeFunc applies the merge operand newer to the value older, and appends the result to dst.
type MergeFunc = func(dst, older, newer []byte) ([]byte, error)

// NewResidency allows resident shards to take limit bytes. It calls signal, which must not block, when a shard is due
// to be loaded.
func NewResidency(limit int64, merge MergeFunc, signal func()) *Residency {
	return &Residency{limit: limit, merge: merge, signal: signal}
}

// Used returns the bytes that the resident shards take.
func (r *Residency) Used() int64 { return r.used.Load() }

// bytesPerStored is a generous estimate of the memory that resident rows take for each byte of their tables.
const bytesPerStored = 4

// CanServe reports whether some shards are resident or due, and rows of the given size on disk would all fit.
func (r *Residency) CanServe(storedBytes int64) bool {
	return (r.Used() > 0 || r.wanted.Load()) && bytesPerStored*storedBytes <= r.limit
}

// TakeWanted reports whether a shard has become due to be loaded since the last call. Unless all is set, only
// states with lookups count.
func (r *Residency) TakeWanted(all bool) bool {
	urgent := r.urgent.Swap(false)
	return all && r.wanted.Swap(false) || urgent
}

// BeginCommit must precede the publication of a version. Its cursors do not use resident shards until EndCommit.
func (r *Residency) BeginCommit(version uint64) { r.updating.Store(version) }

// EndCommit follows the calls of Cache.Commit for all writes of a version.
func (r *Residency) EndCommit() { r.updating.Store(0) }

// EvictResident ends the residency of all shards.
func (c *Cache) EvictResident() {
	for _, s := range c.shards.all() {
		s.mu.Lock()
		s.evict(c.budget.residency)
		s.mu.Unlock()
	}
}

// shardCopy is the part of a cacheShard that makes it resident.
type shardCopy struct {
	resident bool
	rows     sortedRows
	asOf     uint64 // the number of the version that was loaded, or of the last one that has changed the shard

	// misses counts the reads that a resident copy would have made cheaper. When misses reaches due, the shard is
	// considered for loading.
	misses, due int
	loading     *missedWrites // nil unless the shard is being loaded
}

// minMisses is the number of misses that justifies the fixed cost of loading a shard.
const minMisses = 8

func (s *shardCopy) isDue() bool { return !s.resident && s.misses >= max(s.due, minMisses) }

// missed counts reads of a shard that is not resident. The caller holds its lock.
func (c *Cache) missed(s *cacheShard, reads int) {
	s.misses += reads
	if s.isDue() && !c.wanted.Load() {
		c.want()
	}
}

// want asks the upkeep to look at the shards that are due.
func (c *Cache) want() {
	c.wanted.Store(true)
	r := c.budget.residency
	if r.limit == 0 {
		return
	}
	newlyUrgent := c.HasLookups() && !r.urgent.Swap(true)
	if !r.wanted.Swap(true) || newlyUrgent {
		r.signal()
	}
}

// evict drops the rows of a resident shard, or cancels its loading. Each eviction doubles the misses needed to load the
// shard again.
func (s *shardCopy) evict(r *Residency) {
	if s.loading != nil {
		s.loading.lost = true
	}
	if s.resident {
		r.used.Add(-s.rows.bytes)
		s.resident = false
		s.rows = sortedRows{}
		s.misses = 0
		s.due = 2 * max(s.due, minMisses)
	}
}

// writesPerMiss is how many writes of one commit count as one miss, in a shard that has been read. Shards that a
// backlog has mostly written and seldom read are thus loaded too, which costs far less than the backlog did.
const writesPerMiss = 8

// commitCopy applies the writes of the version with the given number to the copy of a shard, if it has one.
func (c *Cache) commitCopy(s *cacheShard, number uint64, writes []state.Write) {
	if s.loading != nil {
		s.loading.add(number, writes)
	}
	if !s.resident {
		if s.misses > 0 {
			c.missed(s, len(writes)/writesPerMiss)
		}
		return
	}
	r := c.budget.residency
	before := s.rows.bytes
	ok := s.rows.apply(r.merge, writes)
	s.asOf = number
	grown := s.rows.bytes - before
	if grown != 0 {
		r.used.Add(grown)
	}
	if !ok || grown > 0 && r.used.Load() > r.limit {
		s.evict(r)
	}
}

// apply applies writes to the rows, with the same result as in Pebble. If it returns false, the rows are incomplete.
func (r *sortedRows) apply(merge MergeFunc, writes []state.Write) bool {
	var p place
	placed := false // p is still the place of the previous key
	for i := range writes {
		w := &writes[i]
		var found bool
		if placed && bytes.Compare(writes[i-1].Key, w.Key) < 0 {
			p, found = r.findFrom(p, w.Key)
		} else {
			p, found = r.find(w.Key)
		}
		leaves := len(r.leaves)
		if !r.applyAt(p, found, merge, w) {
			return false
		}
		placed = leaves > 0 && len(r.leaves) == leaves
	}
	return true
}

// applyAt is apply for one write, given the results of find.
func (r *sortedRows) applyAt(p place, found bool, merge MergeFunc, w *state.Write) bool {
	if w.Op == state.Delete {
		if found {
			r.deleteAt(p)
		}
		return true
	}
	value := w.Value
	if w.Op == state.Merge {
		var stored []byte
		if found {
			_, stored = r.from(p)
		}
		var err error
		if value, err = merged(merge, stored, value); err != nil {
			return false // Pebble reports it to the reader of the key
		}
	}
	if !r.takes(w.Key, value) {
		return false
	}
	r.putAt(p, found, w.Key, value)
	return true
}

// merged applies a merge operand to a stored value, and returns the result. stored is nil if the key has no value.
func merged(merge MergeFunc, stored, operand []byte) (_ []byte, err error) {
	if stored != nil {
		if operand, err = merge(nil, stored, operand); err != nil {
			return nil, err
		}
	}
	return aggcell.Folded(operand)
}
