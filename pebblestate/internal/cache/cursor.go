package cache

import (
	"bytes"

	"github.com/tridentd/tridentd/state"
)

// Cursor reads the rows of an index from resident shards. Where it cannot answer, the caller reads the store.
type Cursor struct {
	cache   *Cache
	version uint64
	shard   int  // the shard of the last call; -1 before the first call
	absent  bool // that shard is not resident, or does not match the version
	misses  int  // the misses in that shard that have not been reported yet

	// If placed is set, place is the result of the last Seek, which was for from. It stays valid because the cursor
	// uses a shard only while the shard is unchanged.
	placed bool
	place  place
	from   []byte
	row    []byte // the buffer for the returned key and value
}

// Cursor returns a cursor for the version with the given number.
func (c *Cache) Cursor(version uint64) Cursor { return Cursor{cache: c, version: version, shard: -1} }

// Missed counts a seek in the store, in the shard of the last call.
func (c *Cursor) Missed() { c.misses++ }

// Close reports the seeks that Missed has counted, which make the shard more likely to become resident.
func (c *Cursor) Close() { c.reportMisses() }

// lock locks and returns a shard if it is resident and matches the cursor's version. Otherwise it returns nil.
func (c *Cursor) lock(shard int) *cacheShard {
	if shard != c.shard {
		c.reportMisses()
		c.shard = shard
		c.placed = false
		c.absent = c.cache.budget.residency.limit == 0 || c.cache.shards.find(shard) == nil
	}
	if c.absent {
		return nil
	}
	s := c.cache.shards.get(shard)
	s.mu.Lock()
	if s.resident && s.asOf <= c.version && c.cache.budget.residency.updating.Load() != c.version {
		return s
	}
	s.mu.Unlock()
	c.absent = true
	return nil
}

func (c *Cursor) reportMisses() {
	if c.misses == 0 || c.cache.budget.residency.limit == 0 {
		return
	}
	s := c.cache.shards.get(c.shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.resident {
		c.cache.missed(s, c.misses)
	}
	c.misses = 0
}

// Seek returns the first row of a shard whose key is not less than from, or nil. ok is false if it cannot answer.
func (c *Cursor) Seek(shard int, from []byte) (key, value []byte, ok bool) {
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
	c.placed = true
	c.from = append(c.from[:0], from...)
	key, value = c.keep(s.rows.from(c.place))
	return key, value, true
}

// SeekBefore is like Seek for the last row whose key is less than to.
func (c *Cursor) SeekBefore(shard int, to []byte) (key, value []byte, ok bool) {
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

// keep copies a row, because a commit may change its leaf. It returns nil if the row does not belong to the index.
func (c *Cursor) keep(key, value []byte) (_, _ []byte) {
	if len(key) == 0 || key[0] != state.IndexMark {
		return nil, nil
	}
	c.row = append(append(c.row[:0], key...), value...)
	return c.row[:len(key):len(key)], c.row[len(key):]
}
