package pebblestate

import (
	"context"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/state"
)

// readsPerIterator is how many keys a keyReader reads with one iterator, which keeps Pebble from freeing memory and files.
const readsPerIterator = 1024

// keyReader reads many keys of one state in a snapshot. Unlike Snapshot.Get, it leaves the tables open between two keys.
type keyReader struct {
	snap  *Snapshot
	table *table           // nil if the snapshot lacks the state
	it    *pebble.Iterator // may be nil
	reads int              // with that iterator
	key   []byte
	err   error // set if the slots of a cluster hold the state
}

// NewKeyReader returns a reader of a state that is not InSlots. It is fastest if the keys are ordered by their shard, and
// ascend within it. It must be closed before the snapshot.
func NewKeyReader(s *Snapshot, name string) ShardReader {
	return &keyReader{snap: s, table: s.v.states[name], err: s.checkLocal(name)}
}

func (r *keyReader) Get(_ context.Context, key []byte) (value []byte, ok bool, err error) {
	if r.table == nil || r.err != nil {
		return nil, false, r.err
	}
	db := r.snap.db
	if r.it == nil || r.reads >= readsPerIterator {
		if err := r.renew(); err != nil {
			return nil, false, db.failedRead(err)
		}
	}
	r.reads++
	r.key = append(r.key[:0], r.table.prefix...)
	r.key = appendShard(r.key, state.ShardOf(key, db.format.Shards))
	r.key = append(r.key, key...)
	value, ok, err = readKey(r.it, r.key, db.cachesFilters())
	if !ok {
		return nil, false, db.failedRead(err)
	}
	value, err = db.whole(r.snap.v, r.table, value)
	return value, err == nil, err
}

func (r *keyReader) renew() (err error) {
	r.Close()
	bounds := pebble.IterOptions{LowerBound: r.table.prefix, UpperBound: enc.PrefixEnd(r.table.prefix)}
	r.it, err = rowSnapshotOf(r.snap.v).NewIter(&bounds)
	return err
}

func (r *keyReader) Close() {
	if r.it != nil {
		_ = r.it.Close() // Get has reported its errors
	}
	r.it = nil
	r.reads = 0
}
