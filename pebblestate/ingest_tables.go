package pebblestate

import (
	"bytes"
	"errors"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/rangekey"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

// A table ends after this many bytes or keys, because its writer keeps an index and a hash of each key in memory. Its Bloom
// filter is also one block, and those of several overlapping tables must fit in the smallest block cache.
const (
	streamTableBytes = 64 << 20
	streamTableKeys  = 256 << 10
)

// stagedTables writes operations in key order as tables that do not overlap.
type stagedTables struct {
	db     *DB
	series uint64 // tells apart the writes whose tables exist at the same time
	paths  []string

	w           sstable.RawWriter // of the last path; nil between tables
	keys, bytes int64
	deleted     []byte // the end of the table's last range deletion
}

// ownTableKeys is how many writes give a state a table of its own. A read of any other state then skips that table by its
// bounds, and a compaction of the one state leaves the others alone.
const ownTableKeys = 8 << 10

// beginState precedes the writes of one state.
func (t *stagedTables) beginState(sets ...*state.WriteSet) error {
	keys := 0
	for _, s := range sets {
		for _, writes := range s.Shards {
			keys += len(writes)
		}
	}
	if keys < ownTableKeys && t.keys < ownTableKeys {
		return nil
	}
	return t.endTable()
}

func (t *stagedTables) addAll(ops []operation) error {
	for _, op := range ops {
		if err := t.add(op.kind, op.key, op.value); err != nil {
			return err
		}
	}
	return nil
}

func (t *stagedTables) add(kind pebble.InternalKeyKind, key, value []byte) error {
	full := t.keys >= t.db.opts.tableKeys || t.bytes >= streamTableBytes
	if full && bytes.Compare(key, t.deleted) >= 0 {
		if err := t.endTable(); err != nil {
			return err
		}
	}
	if t.w == nil {
		path := t.db.fence.stagedPath(t.series + uint64(len(t.paths)))
		f, err := t.db.fence.Create(path, vfs.WriteCategoryUnspecified)
		if err != nil {
			return err
		}
		t.w = sstable.NewRawWriter(objstorageprovider.NewFileWritable(f), tableOptionsOf(t.db))
		t.paths = append(t.paths, path)
	}
	t.keys, t.bytes = t.keys+1, t.bytes+int64(len(key)+len(value))
	if kind != pebble.InternalKeyKindRangeDelete {
		return t.w.Add(pebble.MakeInternalKey(key, 0, kind), value, false)
	}
	t.deleted = bytes.Clone(value)
	t.keys += rangeDeletionKeys
	deletion := rangekey.Key{Trailer: pebble.MakeInternalKeyTrailer(0, kind)}
	return t.w.EncodeSpan(rangekey.Span{Start: bytes.Clone(key), End: t.deleted, Keys: []rangekey.Key{deletion}})
}

// rangeDeletionKeys is how many keys a range deletion counts as. Those of a table are one block, which every iterator loads.
const rangeDeletionKeys = streamTableKeys / maxRangeDeletions

func (t *stagedTables) endTable() error {
	w := t.w
	t.w, t.keys, t.bytes = nil, 0, 0
	if w == nil {
		return nil
	}
	return w.Close() // it syncs
}

func (t *stagedTables) remove() (err error) {
	for _, path := range t.paths {
		err = errors.Join(err, t.db.fence.RemoveAll(path))
	}
	return err
}
