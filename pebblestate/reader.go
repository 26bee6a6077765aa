package pebblestate

import (
	"context"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/pebblestate/internal/cache"
	"github.com/tridentd/tridentd/state"
)

// State returns a cached reader of a state's committed values. The reader is safe for concurrent use, and the values
// that it returns are never modified. A state that no batch has written yet is empty.
func (db *DB) State(name string) (state.Reader, error) {
	if db.current.Load() == nil {
		return nil, ErrClosed
	}
	return &reader{db: db, name: name}, nil
}

type reader struct {
	db   *DB
	name string
}

func (r *reader) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	v := r.db.current.Load() // only its states are used, so it needs no reference
	if v == nil {
		return nil, false, ErrClosed
	}
	t := v.states[r.name]
	if t == nil {
		return nil, false, nil
	}
	if slots, at := (&Snapshot{db: r.db, v: v}).remote(r.name); slots != nil {
		return slots.Get(ctx, at, r.name, key)
	}
	shard := state.ShardOf(key, r.db.format.Shards)
	value, found, at := t.cache.Get(shard, key)
	if found {
		return value, value != nil, nil
	}
	// The version may be older than what the cache has seen since; it must not be older than at.
	now, err := r.db.acquire()
	if err != nil {
		return nil, false, err
	}
	defer r.db.release(now)
	value, ok, err := r.db.get(now, t, shard, key)
	if err != nil {
		return nil, false, err
	}
	t.cache.NoteSize(func() int64 {
		size, _ := r.db.sizeOnDisk(t.prefix) // reads and writes report a failure of the database
		return size.Bytes
	})
	current := func() bool { return r.db.current.Load() == now }
	if limit := t.cache.Fill(shard, key, value, at, current); limit > 0 {
		hashes, complete, err := r.db.keyHashes(now, t, shard, limit)
		if err != nil {
			return nil, false, err
		}
		if complete {
			t.cache.FillKeys(shard, hashes, at, current)
		}
	}
	return value, ok, nil
}

// keyHashes returns the hashes of all keys of a shard. complete is false if there are more than limit.
func (db *DB) keyHashes(v *version, t *table, shard, limit int) (hashes []uint64, complete bool, err error) {
	prefix := appendShard(slices.Clone(t.prefix), shard)
	it, err := rowSnapshotOf(v).NewIter(&pebble.IterOptions{LowerBound: prefix, UpperBound: enc.PrefixEnd(prefix)})
	if err != nil {
		return nil, false, db.failedRead(err)
	}
	for it.First(); it.Valid() && len(hashes) < limit; it.Next() {
		hashes = append(hashes, xxhash.Sum64(it.Key()[len(prefix):]))
	}
	complete = !it.Valid()
	return hashes, complete, db.closed(it, db.failedRead(it.Error()))
}

// PrefetchKeys is the most keys that are prefetched at once.
const PrefetchKeys = cache.PrefetchKeys

// ShardKey is a key with its shard.
type ShardKey = cache.ShardKey

// Prefetch speeds up reads that the calling goroutine is about to make with a reader from DB.State. It takes up to
// PrefetchKeys keys, of which those of a shard are adjacent.
func Prefetch(from state.Reader, keys []ShardKey) {
	r, ok := from.(*reader)
	if !ok || r.db.residency.Used() == 0 {
		return
	}
	if v := r.db.current.Load(); v != nil && v.states[r.name] != nil {
		v.states[r.name].cache.Prefetch(keys)
	}
}
