package cache

// Stats describes what a Cache holds. The caches never change a result, so this is how tests see that they work.
type Stats struct {
	Shards     []ShardStats
	QueueScans int // the calls of QueueHead that had to read the store
}

// ShardStats describes one shard of a Cache.
type ShardStats struct {
	Resident     bool
	FilterWords  int // the size of the key filter
	FilterMisses int // the reads of absent keys that count towards building the next key filter
}

// Stats returns the current statistics.
func (c *Cache) Stats() Stats {
	stats := Stats{Shards: make([]ShardStats, c.shards.count)}
	for i, s := range c.shards.all() {
		s.mu.Lock()
		stats.Shards[i] = ShardStats{Resident: s.resident, FilterWords: len(s.keys.words), FilterMisses: s.keys.misses}
		s.mu.Unlock()
	}
	c.queues.mu.Lock()
	defer c.queues.mu.Unlock()
	stats.QueueScans = c.queues.begun
	return stats
}
