package pebblestate

import (
	"bytes"
	"sync/atomic"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/state"
)

// A shard of a state is resident if all its rows are in memory. Its reads, also those of absent keys and of ranges,
// then do without Pebble, which takes several times as long even if its blocks are cached. Once the pipeline has caught
// up, the upkeep loads the shards that are read often enough (resident_load.go), and commits keep them current. A shard
// is evicted when a commit brings what it cannot take: too much, a large row, dropped windows, or writes that have
// spilled.
//
// Invariant: a resident shard equals that of every version from shardCopy.asOf on, except of the one that
// residency.updating names (TestResidentShardsEqualPebble).

// residency is what the resident shards of a database share.
type residency struct {
	limit int64 // in bytes; 0: no shard is resident
	used  atomic.Int64
	merge mergeFunc

	// updating is the number of the version that a commit has published, or is about to, without having reached all
	// shards yet; or 0.
	updating atomic.Uint64

	wanted atomic.Bool // some cache.wanted is set
	signal func()      // is called when wanted is set
}

// shardCopy is the part of a cacheShard that makes it resident.
type shardCopy struct {
	resident bool
	rows     sortedRows
	asOf     uint64 // the number of the version that was loaded, or of the last one that has changed the shard

	// misses counts the reads that a copy would have made cheaper. The upkeep looks at the shard when it reaches due.
	misses, due int
	loading     *missedWrites // while it is being loaded
}

// minMisses pay for the fixed cost of loading a shard.
const minMisses = 8

func (s *shardCopy) isDue() bool { return !s.resident && s.misses >= max(s.due, minMisses) }

// missed counts reads of a shard that is not resident. The caller holds its lock.
func (c *cache) missed(s *cacheShard, reads int) {
	s.misses += reads
	if s.isDue() && !c.wanted.Load() {
		c.want()
	}
}

// want asks the upkeep to look at the shards that are due.
func (c *cache) want() {
	c.wanted.Store(true)
	if r := c.budget.residency; r.limit > 0 && !r.wanted.Swap(true) {
		r.signal()
	}
}

// evict ends the residency or the loading of a shard. Each time, it takes more reads to start another.
func (s *shardCopy) evict(r *residency) {
	if s.loading != nil {
		s.loading.lost = true
	}
	if s.resident {
		r.used.Add(-s.rows.bytes)
		s.resident, s.rows, s.misses, s.due = false, sortedRows{}, 0, 2*max(s.due, minMisses)
	}
}

// writesPerMiss is how many writes of one commit count as a read, in a shard that has been read. So a backlog, which
// costs far more than loading what it has written, also pays for the shards that it has seldom read.
const writesPerMiss = 8

// commitCopy applies the writes of the version with the given number to the copy of a shard, if it has one.
func (c *cache) commitCopy(s *cacheShard, number uint64, writes []state.Write) {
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

// apply does to the rows what Pebble does with the writes. If it returns false, they are incomplete.
func (r *sortedRows) apply(merge mergeFunc, writes []state.Write) bool {
	for i := range writes {
		w := &writes[i]
		if w.Op == state.Delete {
			r.delete(w.Key)
			continue
		}
		value := w.Value
		if w.Op == state.Merge {
			var err error
			if value, err = merged(merge, r.get(w.Key), value); err != nil {
				return false // Pebble reports it to the reader of the key
			}
		}
		if !r.takes(w.Key, value) {
			return false
		}
		r.put(w.Key, value)
	}
	return true
}

// merged returns the value that an operand makes of a stored one, which is nil if there is none.
func merged(merge mergeFunc, stored, operand []byte) (_ []byte, err error) {
	if stored != nil {
		if operand, err = merge(nil, stored, operand); err != nil {
			return nil, err
		}
	}
	return agg.Folded(operand)
}

// evictUnused evicts the shards of the caches that a version no longer has.
func (r *residency) evictUnused(before, after *version) {
	if before.layout == after.layout || r.used.Load() == 0 {
		return
	}
	for _, c := range unusedCaches(before.states, after.states) {
		for i := range c.shards {
			s := &c.shards[i]
			s.mu.Lock()
			s.evict(r)
			s.mu.Unlock()
		}
	}
}

// residentCursor is the part of a Cursor that reads resident shards.
type residentCursor struct {
	cache   *cache
	version uint64
	shard   int  // of the last call; -1 before the first
	absent  bool // that shard is not resident, or not as of the version
	misses  int  // of that shard, not yet reported

	// If placed is set, all rows before place are less than from. A shard that is as of the version has not changed, so
	// the place stays valid.
	placed bool
	place  place
	from   []byte
	row    []byte // the memory of the results
}

// lock returns a shard that is resident as of the cursor's version, which the caller must unlock; or else nil.
func (c *residentCursor) lock(shard int) *cacheShard {
	if shard != c.shard {
		c.reportMisses()
		c.shard, c.placed, c.absent = shard, false, c.cache.budget.residency.limit == 0
	}
	if c.absent {
		return nil
	}
	s := &c.cache.shards[shard]
	s.mu.Lock()
	if s.resident && s.asOf <= c.version && c.cache.budget.residency.updating.Load() != c.version {
		return s
	}
	s.mu.Unlock()
	c.absent = true
	return nil
}

func (c *residentCursor) reportMisses() {
	if c.misses == 0 {
		return
	}
	s := &c.cache.shards[c.shard]
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.resident {
		c.cache.missed(s, c.misses)
	}
	c.misses = 0
}

// seek is Cursor.Seek, if ok is true.
func (c *residentCursor) seek(shard int, from []byte) (key, value []byte, ok bool) {
	s := c.lock(shard)
	if s == nil {
		return nil, nil, false
	}
	defer s.mu.Unlock()
	if len(s.rows.leaves) == 0 {
		return nil, nil, true
	}
	if len(from) == 0 || from[0] != state.IndexMark {
		from = []byte{state.IndexMark}
	}
	if c.placed && bytes.Compare(c.from, from) <= 0 {
		c.place, _ = s.rows.findFrom(c.place, from)
	} else {
		c.place, _ = s.rows.find(from)
	}
	c.placed, c.from = true, append(c.from[:0], from...)
	key, value = c.keep(s.rows.from(c.place))
	return key, value, true
}

// seekBefore is Cursor.SeekBefore, if ok is true.
func (c *residentCursor) seekBefore(shard int, to []byte) (key, value []byte, ok bool) {
	s := c.lock(shard)
	if s == nil {
		return nil, nil, false
	}
	defer s.mu.Unlock()
	if len(s.rows.leaves) == 0 {
		return nil, nil, true
	}
	p, _ := s.rows.find(to)
	key, value = c.keep(s.rows.before(p))
	return key, value, true
}

// keep copies a row of the index, because a commit may change its leaf. It returns nil for any other.
func (c *residentCursor) keep(key, value []byte) (_, _ []byte) {
	if len(key) == 0 || key[0] != state.IndexMark {
		return nil, nil
	}
	c.row = append(append(c.row[:0], key...), value...)
	return c.row[:len(key):len(key)], c.row[len(key):]
}
