package plan

// Packable is an Operator whose keys the executor may store together, in runs, while they are about to expire. Such keys
// have no row and no timer of their own, so only the operator may read its state. Key may be called without deltas
// before a key's timer is due.
type Packable interface {
	Operator
	// Packable marks the type.
	Packable()
}

// Segmenting is an Operator that stores the rows of many keys together, as nodes with one timer for each shard. In each
// shard, BeginShard precedes the calls of Key, and EndShard follows them.
type Segmenting interface {
	Operator
	// BeginShard returns the key of the shard's timer, which belongs to the shard, and when it fires. Key is not called for
	// that key.
	BeginShard(c *KeyContext, load ShardLoad) (timer []byte, wake int64, err error)
	// EndShard returns when the shard's timer fires next.
	EndShard(c *KeyContext) (wake int64)
}

// ShardLoad describes what a batch brings to one shard.
type ShardLoad struct {
	Shards int // of the pipeline
	Deltas int
	// Horizon is where the operator's clock is expected to be a few dozen batches later.
	Horizon int64
}

// PairTask is a StageTask that takes the results of a join without a copy.
type PairTask interface {
	StageTask
	// Pair takes a row of each side; nil for a side that has none. The key and the rows do not change before End.
	Pair(key, left, right []byte, time int64) error
}
