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
	// ingestKeys is the number of keys from which a write is ingested. That many keys of any size fill half a memtable
	// of the default size, so Pebble would flush the write separately anyway. Smaller writes are cheaper in the
	// memtable, where they share a flush.
	ingestKeys = 40 << 10
	// A write with fewer keys is also ingested if it has at least minIngestBytes, and fills an eighth of a memtable.
	minIngestBytes = 2 << 20
	// minInputTableBytes is the size from which a write of WriteInput is ingested. It is lower than minIngestBytes,
	// because such input has been compressed to about a third.
	minInputTableBytes = 512 << 10
	// stagedPrefix begins the name of a table in Pebble's directory until Pebble has given it a number.
	stagedPrefix = "staged"
)

// isLarge reports whether a write with the given number of keys and bytes should be ingested as SSTables.
func (db *DB) isLarge(keys, size int64) bool {
	return keys >= db.opts.ingestKeys || size >= max(db.opts.MemTableBytes/8, minIngestBytes)
}

// isBulkInput reports whether a batch is a large write of WriteInput, which begins with its segments.
func isBulkInput(b *pebble.Batch) bool {
	if b.Len() < minInputTableBytes {
		return false
	}
	r := b.Reader()
	_, key, _, _, err := r.Next()
	return err == nil && isSegmentKey(key)
}

// storeBatch makes b and rows durable, either through the log or by ingestion. rows may be nil. Pebble may expose the
// write before it is synced, but readers do not see it until it is published.
func storeBatch(db *DB, b *pebble.Batch, rows *tableRows) error {
	// Use the log if level 0 is too deep, because Pebble's write stall does not apply to ingestion.
	large := rows != nil || db.isLarge(int64(b.Count()), int64(b.Len())) || isBulkInput(b)
	if large && int64(pebbleOf(db).Metrics().Levels[0].Sublevels) < db.opts.MaxSublevels+spareSublevels {
		if rest, ok := nonRowOperations(b.Reader()); ok {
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

// operation is one operation of a Pebble batch.
type operation struct {
	kind       pebble.InternalKeyKind
	key, value []byte
}

// nonRowOperations returns the operations of a batch that do not change rows: the last one for each key, in key order.
// ok reports whether the batch can be ingested. All keys of an ingested SSTable share one sequence number, so the rows
// must be sorted and unique, and there must be no range deletions.
func nonRowOperations(r batchrepr.Reader) (rest []operation, ok bool) {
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

// ingestBatch writes rest, the rows in batch, and rows to SSTables, and ingests those. rows may be nil.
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

// stagedOptions returns the options for ingested SSTables, which are those of level 0.
func stagedOptions(o *pebble.Options) sstable.WriterOptions {
	o = o.Clone()
	o.EnsureDefaults()
	return o.MakeWriterOptions(0, pebbleFormat.MaxTableFormat())
}
