package state

import (
	"testing"

	"github.com/cespare/xxhash/v2"
)

func TestShardOfIsARemainderForAnyNumberOfShards(t *testing.T) {
	for shards := 1; shards <= 1024; shards++ {
		key := []byte{1, byte(shards)}
		if got, want := ShardOf(key, shards), int(xxhash.Sum64(key)%uint64(shards)); got != want {
			t.Errorf("key %x is in shard %d of %d, want %d", key, got, shards, want)
		}
		if got, want := ShardOf([]byte{IndexMark, 1, 7, 0}, shards), 263%shards; got != want {
			t.Errorf("an index row is in shard %d of %d, want %d", got, shards, want)
		}
	}
}
