package pebblestate

import (
	"cmp"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
)

// The compiler compiles the methods of an instantiated generic type again in every package that can reach the type
// through the fields and methods of what it imports, whether they are exported or not. Pebble's DB, Batch, Snapshot and
// Iterator lead to about 300 such methods. A field of type *pebble.DB makes the packages that import this one take half
// as long again to build.
//
// No exported type of this package may therefore lead to those. Fields hold them as interfaces, and the functions below
// return them. What takes or returns one of them, or a write or writer, is a function and not a method of DB.
// internal/test/lint checks that.

func pebbleOf(db *DB) *pebble.DB { return db.pebble.(*pebble.DB) }

func snapshotOf(v *version) *pebble.Snapshot { return v.snap.(*pebble.Snapshot) }

// rowSnapshotOf is snapshotOf for reading the rows of states.
func rowSnapshotOf(v *version) *pebble.Snapshot { return snapshotOf(cmp.Or(v.hosted, v)) }

func iteratorOf(c *Cursor) *pebble.Iterator { return c.it.(*pebble.Iterator) }

func shardScannerIterator(c *ShardScanner) *pebble.Iterator { return c.it.(*pebble.Iterator) }

// tableOptionsOf returns the options of the tables that are ingested.
func tableOptionsOf(db *DB) sstable.WriterOptions { return db.tables.(sstable.WriterOptions) }
