package cache

import (
	"fmt"
	"testing"
)

func TestPrefetchFindsTheLeavesThatReadsUse(t *testing.T) {
	keyOf := func(n int) []byte { return fmt.Appendf(nil, "%06d", n) }
	c := &Cache{shards: make([]cacheShard, 5)}
	for shard, rows := range []int{0, 1, 40, 1000, 5000} {
		for n := range rows {
			c.shards[shard].rows.put(keyOf(2*n+1), []byte("a value"))
		}
	}
	for n := 0; n < 10_100; n += 7 {
		var searches []leafSearch
		for shard := 1; shard < len(c.shards); shard++ {
			s := &c.shards[shard]
			searches = append(searches, leafSearch{shard: s, head: headOf(keyOf(n)), size: len(s.rows.leaves)})
		}
		findLeaves(searches)
		for _, s := range searches {
			if want, _ := s.shard.rows.find(keyOf(n)); s.low != want.leaf {
				t.Fatalf("key %d is prefetched in leaf %d, but read in leaf %d", n, s.low, want.leaf)
			}
		}
	}

	const busy = 3
	c.shards[busy].mu.Lock()
	var keys []ShardKey
	for i := range 2 * len(c.shards) {
		keys = append(keys, ShardKey{i / 2, keyOf(i)})
	}
	c.Prefetch(keys)
	for shard := range c.shards {
		if free := c.shards[shard].mu.TryLock(); free == (shard == busy) {
			t.Errorf("after a prefetch, shard %d is unlocked: %t", shard, free)
		}
	}
}
