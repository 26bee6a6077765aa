package cache

// A table that rows are looked up in is usually written once and then read in no order. Its first read of each key would
// go to Pebble. So once the lookups in a shard have fetched enough rows to pay for a scan, all its rows are cached at once.
// They are then ordinary cached values, which commits replace and the budget evicts.

const (
	// preloadedPerFetch is how many bytes of cached rows a scan may produce for each row that has been fetched. That
	// takes about twice as long as the fetch did.
	preloadedPerFetch = 2 << 10
	// minFetches is the number of fetches that justifies the fixed cost of a scan.
	minFetches = 8
	// fetchesGrowth is the factor by which the fetches must grow from one scan of a shard to the next.
	fetchesGrowth = 4
	// cachedPerStored estimates the size of cached rows for each byte of their tables.
	cachedPerStored = 2
	// spareFraction is the inverse of the fraction of a preloaded log that is left free.
	spareFraction = 8
)

// Preload collects the rows of a shard for Cache.FillAll.
type Preload struct {
	room  int    // the bytes that further rows may take in the cache
	log   []byte // the rows, as in a valueLog
	count int
}

// CountFetch counts a row that a lookup has found in the store. If the result is not nil, the caller adds all rows of the
// shard to it, and passes it to FillAll.
func (c *Cache) CountFetch(shard int) *Preload {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.fetches++
	if s.fetches < max(s.fetchesDue, minFetches) {
		return nil
	}
	limit := c.budget.limit.Load()
	free := s.values.share + limit - c.budget.used.Load()
	room := min(int64(s.fetches)*preloadedPerFetch, free, limit/int64(c.shards.count), maxLogBytes/2)
	if cachedPerStored*c.shardBytes.Load() > room {
		return nil
	}
	s.fetchesDue = fetchesGrowth * s.fetches
	return &Preload{room: int(room)}
}

// Add copies a row. It returns false if the shard is too large to be preloaded.
func (p *Preload) Add(key, value []byte) bool {
	p.room -= cachedOverhead + len(key) + len(value)
	if p.room < 0 {
		return false
	}
	p.log = appendEntry(p.log, uint32(len(key)), key, value)
	p.count++
	return true
}

// FillAll is Fill for the rows of a Preload.
func (c *Cache) FillAll(shard int, p *Preload, at uint64, current func() bool) {
	s := c.shards.get(shard)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.commits != at || !current() {
		return
	}
	// The rows take the place of the cached values, with some room for updates and absent keys.
	slots := 2 * p.count
	size := len(p.log) + len(p.log)/spareFraction
	share := int64(size + slots*slotBytes)
	if !c.budget.tryResize(s.values.share, share) {
		return
	}
	s.values = valueLog{log: make([]byte, 0, size), slots: make([]uint64, slots), share: share}
	s.values.addAll(p.log)
}
