package pebblestate

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// A bulk update reads rows from nearly every block of a state, each once. Point reads would check the Bloom filter of each
// table for each key, and push the useful values out of the cache. One pass over the shard does neither.
//
// The cache is still faster for the rows that it has, and for absent keys. So the first reads of each shard go through it,
// and decide how the others are done.
const (
	// A pass begins if at least minUncached of the first sampledReads reads find a row that is not cached.
	sampledReads = 16
	minUncached  = 12
	// maxPassedBytes limits the shard's size on disk for each key to be read. It keeps the cost of a pass proportional
	// to the batch, even if the shard is full of deleted rows.
	maxPassedBytes = 4 << 10
)

// ShardSource is implemented by the readers that DB.State returns.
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

// shardReader implements ShardReader.
type shardReader struct {
	cached          *reader
	shard, keys     int
	reads, uncached int // the number of reads through the cache, and how many of them found an uncached row

	// These are set during the pass.
	version *version
	it      *pebble.Iterator
	sought  []byte // the Pebble key of the last seek
	lead    int    // the length of its prefix, which names the state and the shard

	stepCredit int // see advance
}

// ForShard implements ShardSource.
func (r *reader) ForShard(shard, keys int) ShardReader {
	return &shardReader{cached: r, shard: shard, keys: keys}
}

func (r *shardReader) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	if r.it != nil && r.isAhead(key) {
		value, err := r.seek(key)
		if err == nil {
			return value, value != nil, nil
		}
		r.Close() // the error may be that of another row, so a point read decides
	}
	value, ok, fetched, err := r.cached.get(ctx, key)
	if err != nil {
		return nil, false, err
	}
	r.reads++
	if ok && fetched {
		r.uncached++
	}
	if r.reads == sampledReads && r.uncached >= minUncached {
		err = r.beginPass(key)
	}
	return value, ok, err
}

// beginPass opens the iterator at a key, unless the keys are too few for the size of the shard.
func (r *shardReader) beginPass(from []byte) error {
	db := r.cached.db
	v, err := db.acquire()
	if err != nil {
		return err
	}
	t := v.states[r.cached.name]
	if t == nil || r.cached.size(t)/int64(db.format.Shards) > maxPassedBytes*int64(r.keys) {
		db.release(v)
		return nil
	}
	prefix := appendShard(slices.Clone(t.prefix), r.shard)
	it, err := rowSnapshotOf(v).NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		db.release(v)
		return db.failedRead(err)
	}
	r.version, r.it = v, it
	r.sought, r.lead = slices.Concat(prefix, from), len(prefix)
	it.SeekGE(r.sought) // seek finds any error
	return nil
}

// isAhead reports whether the pass can reach a key without moving back.
func (r *shardReader) isAhead(key []byte) bool {
	return bytes.Compare(key, r.sought[r.lead:]) >= 0 && state.ShardOf(key, r.cached.db.format.Shards) == r.shard
}

// seek returns a copy of a key's value, or nil if it has none.
func (r *shardReader) seek(key []byte) ([]byte, error) {
	r.sought = append(r.sought[:r.lead], key...)
	if !r.advance() || !bytes.Equal(r.it.Key(), r.sought) {
		return nil, r.it.Error()
	}
	value, err := r.it.ValueAndErr()
	return append(make([]byte, 0, len(value)), value...), err
}

// maxSteps is how many rows a pass steps over before it seeks. A seek moves in every level of Pebble, and a step in one.
const maxSteps = 32

// advance moves the iterator to the first row from r.sought on, and reports whether there is one. It stops trying steps
// once they have failed more often than they have succeeded.
func (r *shardReader) advance() bool {
	if r.stepCredit < 0 {
		return r.it.SeekGE(r.sought)
	}
	for range maxSteps {
		if !r.it.Valid() || bytes.Compare(r.it.Key(), r.sought) >= 0 {
			r.stepCredit++
			return r.it.Valid()
		}
		if !r.it.Next() {
			return false
		}
	}
	r.stepCredit--
	return r.it.SeekGE(r.sought)
}

// Close ends the pass, if there is one.
func (r *shardReader) Close() {
	if r.it == nil {
		return
	}
	db := r.cached.db
	db.rowStore().upkeep.NoteReads(int64(r.it.Stats().ForwardSeekCount[pebble.InternalIterCall]))
	_ = r.it.Close() // Get has dealt with its errors
	db.release(r.version)
	r.version, r.it = nil, nil
}
