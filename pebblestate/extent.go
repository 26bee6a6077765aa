package pebblestate

import (
	"bytes"
	"context"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// LastKey returns the greatest key of a state, or nil if the state is empty.
func (s *Snapshot) LastKey(ctx context.Context, name string) (last []byte, err error) {
	if r, at := s.remote(name); r != nil {
		return r.LastKey(ctx, at, name)
	}
	t := s.v.states[name]
	if t == nil {
		return nil, nil
	}
	it, err := rowSnapshotOf(s.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: t.prefix, UpperBound: enc.PrefixEnd(t.prefix)})
	if err != nil {
		return nil, s.db.failedRead(err)
	}
	lead := len(appendShard(slices.Clone(t.prefix), 0))
	for ok := it.Last(); ok; ok = it.SeekLT(slices.Clone(it.Key()[:lead])) {
		if key := it.Key()[lead:]; bytes.Compare(key, last) > 0 {
			last = slices.Clone(key)
		}
	}
	return last, s.db.closed(it, s.db.failedRead(it.Error()))
}

// Size is the approximate size of a state.
type Size struct {
	Keys  int64 // -1 if the state is too large to sample
	Bytes int64 // the size of keys and values; if Keys is -1, the size of the state's SSTables
}

// Size samples whole shards until it has seen enoughRows rows. At tooManyRows it uses the size on disk instead.
const enoughRows, tooManyRows = 2 << 10, 64 << 10

// Size estimates the size of a state from its first shards. It is exact for a small state.
func (s *Snapshot) Size(ctx context.Context, name string) (Size, error) {
	if r, at := s.remote(name); r != nil {
		return r.Size(ctx, at, name)
	}
	return s.PartSize(ctx, name, 1)
}

// PartSize is like Size, for a database that may have rows in only one of every n consecutive shards.
func (s *Snapshot) PartSize(ctx context.Context, name string, n int) (size Size, err error) {
	t := s.v.states[name]
	if t == nil {
		return size, nil
	}
	// One iterator reads each block once. A seek to each shard would read it again if it does not fit in the cache.
	it, err := rowSnapshotOf(s.v).NewIterWithContext(ctx, &pebble.IterOptions{LowerBound: t.prefix, UpperBound: enc.PrefixEnd(t.prefix)})
	if err != nil {
		return size, s.db.failedRead(err)
	}
	defer func() {
		noteScan(s.db, t.prefix, it)
		err = s.db.closed(it, err)
	}()
	shards := s.db.format.Shards
	sampled := shards
	for it.First(); it.Valid(); it.Next() {
		shard, key := splitShard(it.Key()[len(t.prefix):])
		if shard >= sampled {
			break
		}
		value, err := s.db.whole(s.v, t, it.Value())
		if err != nil {
			return size, err
		}
		size.Bytes += int64(len(key) + len(value))
		size.Keys++
		switch size.Keys {
		case enoughRows:
			sampled = min(shards, (shard/n+1)*n)
		case tooManyRows:
			return s.db.sizeOnDisk(t.prefix)
		}
	}
	size.Keys = size.Keys * int64(shards) / int64(sampled)
	size.Bytes = size.Bytes * int64(shards) / int64(sampled)
	return size, nil
}

func (db *DB) sizeOnDisk(prefix []byte) (Size, error) {
	db = db.rowStore()
	found := make(chan uint64, 1) // background may return before its function does
	err := db.background(func() error {
		n, err := pebbleOf(db).EstimateDiskUsage(prefix, enc.PrefixEnd(prefix))
		found <- n
		return err
	})
	if err != nil {
		return Size{}, err
	}
	return Size{Keys: -1, Bytes: int64(<-found)}, nil
}
