package pebblestate

import (
	"bytes"
	"cmp"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage/objstorageprovider"
	"github.com/cockroachdb/pebble/v2/rangekey"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"
)

// A table ends after this many bytes or keys, because its writer keeps an index and a hash of each key in memory. Its Bloom
// filter is also one block, and those of several overlapping tables must fit in the smallest block cache.
const (
	streamTableBytes = 64 << 20
	streamTableKeys  = 256 << 10
)

// stagedTables writes operations in key order as tables that do not overlap.
type stagedTables struct {
	db      *DB
	newPath func() string
	paths   []string

	w           sstable.RawWriter // writes the last file in paths; nil between tables
	keys, bytes int64
	deleted     []byte // the end of the table's last range deletion
	inLedger    bool   // the last key precedes the rows, which begin a new table: see splitAtRows
	inSegments  bool   // the last key is that of a segment of kept input
}

// write adds the operations, and closes the last SSTable even after an error.
func (t *stagedTables) write(operations stream) (err error) {
	defer func() { err = cmp.Or(err, t.endTable()) }()
	return operations(t.add)
}

func (t *stagedTables) add(kind pebble.InternalKeyKind, key, value []byte) error {
	full := t.keys >= t.db.opts.tableKeys || t.bytes >= streamTableBytes
	firstRow := t.inLedger && !precedesRows(key)
	// A table with segments and their log's note would overlap all later segments, so compactions would rewrite them.
	afterBulkInput := t.inSegments && !isSegmentKey(key) && t.bytes >= minInputTableBytes
	t.inLedger = precedesRows(key)
	t.inSegments = t.inLedger && isSegmentKey(key)
	if (full || firstRow || afterBulkInput) && bytes.Compare(key, t.deleted) >= 0 {
		if err := t.endTable(); err != nil {
			return err
		}
	}
	if t.w == nil {
		path := t.newPath()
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

// rangeDeletionKeys is how many keys a range deletion counts as. This limits the range deletions in an SSTable, because
// they form one block that every iterator loads.
const rangeDeletionKeys = streamTableKeys / maxRangeDeletions

func (t *stagedTables) endTable() error {
	w := t.w
	t.w = nil
	t.keys = 0
	t.bytes = 0
	if w == nil {
		return nil
	}
	return w.Close() // it syncs
}
