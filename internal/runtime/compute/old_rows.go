package compute

import "github.com/tridentd/tridentd/pebblestate"

// minBulkKeys is the minimum number of keys in a shard for which the store may read the rows in one pass.
const minBulkKeys = 64

// oldRows reads an exchange's states as they were before the batch, for one shard.
type oldRows struct {
	state, output *view // like those of shardInput
	keys          int   // the argument of open
	readers       []pebblestate.ShardReader
}

// open prepares for a shard that has deltas or due timers for about this many keys.
func (o *oldRows) open(in *shardInput, shard, keys int) {
	o.keys = keys
	o.state = o.forShard(in.state, shard, keys)
	o.output = o.forShard(in.output, shard, keys)
}

// expectPaged prepares for keys that have been found in pages. They have rows only in the output.
func (o *oldRows) expectPaged(in *shardInput, shard, keys int) {
	if keys > o.keys {
		o.output = o.forShard(in.output, shard, keys)
	}
}

func (o *oldRows) forShard(v *view, shard, keys int) *view {
	if v == nil || keys < minBulkKeys {
		return v
	}
	reader := v.base.(pebblestate.ShardSource).ForShard(shard, keys)
	o.readers = append(o.readers, reader)
	own := *v
	own.base = reader
	return &own
}

func (o *oldRows) close() {
	for _, r := range o.readers {
		r.Close()
	}
	o.readers = nil
}
