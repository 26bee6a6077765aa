package cache

// Most operators read an index in key order, so a backlog is fast without resident shards. The maps of an updater are
// read in any order, and each such lookup seeks in every table. Their shards are therefore loaded during a backlog too.

// HasLookups reports whether Cursor.Get has been used for the state.
func (c *Cache) HasLookups() bool { return c.hasLookups.Load() }

// Get returns the value of a row, or nil if there is none. ok is false if it cannot answer.
//
// Unlike Seek, it may answer from a later version than the cursor's. In a backlog, the previous batch usually commits
// while the cursor is open.
func (c *Cursor) Get(shard int, key []byte) (value []byte, ok bool) {
	if !c.cache.HasLookups() {
		c.cache.hasLookups.Store(true)
		c.cache.want() // shards may be due already
	}
	s := c.cache.shards.find(shard)
	if s == nil || c.cache.budget.residency.updating.Load() == c.version {
		return nil, false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.resident {
		return nil, false
	}
	value = s.rows.get(key)
	if value != nil {
		_, value = c.keep(key, value)
	}
	return value, true
}
