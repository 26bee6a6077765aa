package pebblestate

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"runtime"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/batchrepr"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// A large write is sorted already, so it skips the log and the memtable. It is written as tables, with its ledger entries
// and positions, and is committed by the synced record of the MANIFEST that names them (ADR 0012).

const (
	// ingestKeys fill half a memtable of the default size, whatever they hold, and Pebble flushes such a write by itself. Smaller ones
	// are better off in the memtable, where they share a flush.
	ingestKeys = 40 << 10
	// minIngestBytes is the least size at which a write with fewer keys, but of an eighth of a memtable, is a table too.
	minIngestBytes = 2 << 20
	// minInputTableBytes is the least size of kept input that is written ahead as a table. It is lower, because such
	// input has been compressed to about a third.
	minInputTableBytes = 512 << 10
	// stagedPrefix begins the name of a table in Pebble's directory until Pebble has given it a number.
	stagedPrefix = "staged"
)

// isLarge reports whether a write of so many keys and bytes should be a table.
func (db *DB) isLarge(keys, size int64) bool {
	return keys >= db.opts.ingestKeys || size >= max(db.opts.MemTableBytes/8, minIngestBytes)
}

// isBulkInput reports whether a batch is a large write of DB.WriteInput, which begins with its segments.
func isBulkInput(b *pebble.Batch) bool {
	if b.Len() < minInputTableBytes {
		return false
	}
	r := b.Reader()
	_, key, _, _, err := r.Next()
	return err == nil && isSegmentKey(key)
}

// storeBatch makes a batch and further rows, which may be nil, durable: through the log or as a table. Pebble may show them
// before they are synced; the version that readers have does not.
func storeBatch(db *DB, b *pebble.Batch, rows *tableRows) error {
	// Pebble holds back only writes to the log when level 0 is too deep.
	large := rows != nil || db.isLarge(int64(b.Count()), int64(b.Len())) || isBulkInput(b)
	if large && int64(pebbleOf(db).Metrics().Levels[0].Sublevels) < db.opts.MaxSublevels+spareSublevels {
		if rest, ok := besideRows(b.Reader()); ok {
			return ingestBatch(db, rest, b.Reader(), rows)
		}
	}
	if rows != nil {
		if err := cmp.Or(rows.addToBatch(), db.stillWanted()); err != nil {
			return err
		}
	}
	if err := limitRangeDeletions(db, b); err != nil {
		return err
	}
	// Apply would report a failed sync by Fatalf.
	if err := pebbleOf(db).ApplyNoSyncWait(b, pebble.Sync); err != nil {
		return err
	}
	return b.SyncWait()
}

// operation is one of a batch of Pebble.
type operation struct {
	kind       pebble.InternalKeyKind
	key, value []byte
}

// besideRows returns the last operation of each key that isn't a row's, in key order. ok tells whether a table can stand for the
// batch: its keys all have one sequence number, so nothing in it can come behind something else.
func besideRows(r batchrepr.Reader) (rest []operation, ok bool) {
	last := map[string]operation{}
	var row []byte
	for len(r) > 0 {
		kind, key, value, _, err := r.Next()
		replaces := kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindDelete
		switch {
		case err != nil || len(key) == 0:
			return nil, false
		case key[0] < kindRow && replaces:
			last[string(key)] = operation{kind, key, value}
		case key[0] == kindRow && (replaces || kind == pebble.InternalKeyKindMerge) && bytes.Compare(row, key) < 0:
			row = key
		default:
			return nil, false
		}
	}
	return slices.SortedFunc(maps.Values(last), func(a, b operation) int { return bytes.Compare(a.key, b.key) }), true
}

// ingestBatch writes rest and the rows of a batch, or else the given rows, as tables, and has Pebble take those.
func ingestBatch(db *DB, rest []operation, batch batchrepr.Reader, rows *tableRows) error {
	cut, err := cutBatch(db, batch)
	if err != nil {
		return err
	}
	all := append(sections{sectionOf(rest...)}, cut...)
	if rows != nil {
		all = append(all, rows.cut()...)
	}
	paths, err := buildTables(db, all, 0, runtime.GOMAXPROCS(0))
	if err != nil {
		return err
	}
	if err := db.stillWanted(); err != nil {
		return also(err, removeTables(db, paths))
	}
	return pebbleOf(db).Ingest(context.Background(), paths)
}

// stagedOptions are those of level 0.
func stagedOptions(o *pebble.Options) sstable.WriterOptions {
	o = o.Clone()
	o.EnsureDefaults()
	return o.MakeWriterOptions(0, pebbleFormat.MaxTableFormat())
}
