package pebblestate

import (
	"bytes"
	"io"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/tridentd/tridentd/internal/base/enc"
)

// ShardScanner reads the shards of a state in ascending order. It is for one goroutine, and must be closed.
//
// It has one iterator for all shards. A new one for each would load the block of the next row again and again, unless
// that block fits in the cache.
type ShardScanner struct {
	snap  *Snapshot
	table *table
	it    io.Closer // see shardScannerIterator; nil if the state does not exist
}

// NewShardScanner returns a scanner of a state that is not InSlots.
func NewShardScanner(s *Snapshot, name string) (*ShardScanner, error) {
	if err := s.checkLocal(name); err != nil {
		return nil, err
	}
	t := s.v.states[name]
	if t == nil {
		return new(ShardScanner), nil
	}
	it, err := rowSnapshotOf(s.v).NewIter(&pebble.IterOptions{LowerBound: t.prefix, UpperBound: enc.PrefixEnd(t.prefix)})
	if err != nil {
		return nil, s.db.failedRead(err)
	}
	return &ShardScanner{snap: s, table: t, it: it}, nil
}

// Scan iterates over the rows of a shard with from <= key, in key order. It does not step over the deleted rows of
// other shards.
func (c *ShardScanner) Scan(shard int, from []byte) iter.Seq2[Row, error] {
	return func(yield func(Row, error) bool) {
		if c.it == nil {
			return
		}
		db := c.snap.db
		it := shardScannerIterator(c)
		prefix := appendShard(slices.Clone(c.table.prefix), shard)
		limit := enc.PrefixEnd(prefix)
		at := it.SeekGEWithLimit(slices.Concat(prefix, from), limit)
		// Pebble may return a key beyond the limit.
		for ; at == pebble.IterValid && bytes.HasPrefix(it.Key(), prefix); at = it.NextWithLimit(limit) {
			key := it.Key()[len(prefix):]
			buf := slices.Concat(key, it.Value())
			value, err := db.whole(c.snap.v, c.table, buf[len(key):])
			if !yield(Row{Key: buf[:len(key):len(key)], Value: value}, err) || err != nil {
				return
			}
		}
		if err := db.failedRead(it.Error()); err != nil {
			yield(Row{}, err)
		}
	}
}

// Close releases the iterator.
func (c *ShardScanner) Close() {
	if c.it == nil {
		return
	}
	noteScan(c.snap.db, c.table.prefix, shardScannerIterator(c))
	_ = c.it.Close() // Scan has reported its error
}
