package stageport

import "github.com/tridentd/tridentd/state"

// ShardSource is implemented by the readers that pebblestate.DB.State returns.
type ShardSource interface {
	// ForShard returns a reader for a caller that is about to read about this many keys of a shard, in ascending order.
	// The reader sees at least the commits that have returned.
	ForShard(shard, keys int) ShardReader
}

// ShardReader reads any key of its state, but is fastest for ascending keys of a shard. It is for one goroutine, and must
// be closed.
type ShardReader interface {
	state.Reader
	Close()
}
