package compute

import "github.com/tridentd/tridentd/pebblestate"

// prefetch lets the store prepare for reads of the keys that the first few of the shards have deltas for. It returns
// how many shards that covers, the last perhaps only in part.
func (in *shardInput) prefetch(shards []shardOutput) (n int) {
	if in.state == nil && in.output == nil {
		return len(shards)
	}
	keys := make([]pebblestate.ShardKey, 0, pebblestate.PrefetchKeys)
	for ; n < len(shards) && len(keys) < cap(keys)/2; n++ {
		shard := shards[n].shard
		for _, d := range shards[n].senders {
			deltas := d.Shard(shard)
			for i := range min(len(deltas), cap(keys)-len(keys)) {
				keys = append(keys, pebblestate.ShardKey{Shard: shard, Key: d.Key(&deltas[i])})
			}
		}
	}
	for _, v := range [...]*view{in.state, in.output} {
		if v != nil {
			pebblestate.Prefetch(v.base, keys)
		}
	}
	return n
}
