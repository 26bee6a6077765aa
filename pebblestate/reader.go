package pebblestate

import (
	"context"
	"slices"
	"sync"

	"github.com/cespare/xxhash/v2"
	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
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

// ForLookups adapts a result of DB.State to a caller that reads many keys in no order. The new reader caches whole shards
// once that pays. Any other reader is returned unchanged.
func ForLookups(rows state.Reader) state.Reader {
	if r, ok := rows.(*reader); ok {
		return &reader{db: r.db, name: r.name, preloads: true}
	}
	return rows
}

type reader struct {
	db       *DB
	name     string
	preloads bool

	measure     sync.Once
	storedBytes int64
}

// size returns the bytes of the state in tables, as of the first call.
func (r *reader) size(t *table) int64 {
	r.measure.Do(func() {
		size, _ := r.db.sizeOnDisk(t.prefix) // reads report a failure of the database
		r.storedBytes = size.Bytes
	})
	return r.storedBytes
}

func (r *reader) Get(ctx context.Context, key []byte) ([]byte, bool, error) {
	value, ok, _, err := r.get(ctx, key)
	return value, ok, err
}

// Prefetch loads the cached values of keys that are about to be read into the processor's cache.
func (r *reader) Prefetch(keys [][]byte) {
	if v := r.db.current.Load(); v != nil && v.states[r.name] != nil {
		v.states[r.name].cache.Prefetch(keys)
	}
}

// get is Get, and also reports whether it has fetched the answer from Pebble.
func (r *reader) get(ctx context.Context, key []byte) (value []byte, ok, fetched bool, err error) {
	v := r.db.current.Load() // only its states are used, so it needs no reference
	if v == nil {
		return nil, false, false, ErrClosed
	}
	t := v.states[r.name]
	if t == nil {
		return nil, false, false, nil
	}
	if slots, at := (&Snapshot{db: r.db, v: v}).remote(r.name); slots != nil {
		value, ok, err = slots.Get(ctx, at, r.name, key)
		return value, ok, false, err
	}
	shard := state.ShardOf(key, r.db.format.Shards)
	value, found, at := t.cache.Get(shard, key)
	if found {
		return value, value != nil, false, nil
	}
	// Acquire the version only now, so that it includes every commit that the cache had seen at the time of the lookup
	// above.
	now, err := r.db.acquire()
	if err != nil {
		return nil, false, false, err
	}
	defer r.db.release(now)
	value, ok, err = r.db.get(now, t, shard, key)
	if err != nil {
		return nil, false, false, err
	}
	t.cache.NoteSize(func() int64 { return r.size(t) })
	current := func() bool { return r.db.current.Load() == now }
	if limit := t.cache.Fill(shard, key, value, at, current); limit > 0 {
		hashes, complete, err := r.db.keyHashes(now, t, shard, limit)
		if err != nil {
			return nil, false, false, err
		}
		if complete {
			t.cache.FillKeys(shard, hashes, at, current)
		}
	}
	if ok && r.preloads {
		if rows := t.cache.CountFetch(shard); rows != nil {
			complete, err := r.db.readShard(ctx, now, t, shard, rows.Add)
			if err != nil {
				return nil, false, false, err
			}
			if complete {
				t.cache.FillAll(shard, rows, at, current)
			}
		}
	}
	return value, ok, true, nil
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
