package pebblestate

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestMemTablesDoNotShrinkTheBlockCache(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.CacheBytes, o.MemTableBytes = 12<<20, 4<<20
	db := mustOpen(t, o)
	defer mustClose(t, db)
	fillTables(t, db, o.CacheBytes/2) // memtables start small and double, so that also takes them to their size
	first, second := missesOfScan(t, db), missesOfScan(t, db)
	if first < 600 || second > first/10 {
		t.Fatalf("two scans of half the cache's size missed it %d and %d times, want about 800 and few", first, second)
	}
}

func TestReadOnlyBlockCacheHasNoRoomForMemTables(t *testing.T) {
	o := testOptions(vfs.NewMem())
	o.CacheBytes, o.MemTableBytes = 8<<20, DefaultMemTableBytes
	db := mustOpen(t, o)
	fillTables(t, db, 3*o.CacheBytes)
	mustClose(t, db)
	o.ReadOnly = true
	db = mustOpen(t, o)
	defer mustClose(t, db)
	missesOfScan(t, db)
	if size := pebbleOf(db).Metrics().BlockCache.Size; size > o.CacheBytes || size < o.CacheBytes/2 {
		t.Fatalf("the block cache holds %d bytes, want nearly %d", size, o.CacheBytes)
	}
}

// fillTables writes about size bytes, and flushes them.
func fillTables(t *testing.T, db *DB, size int64) {
	t.Helper()
	var err error
	value := make([]byte, 1<<10)
	for i := range size / int64(len(value)) {
		err = errors.Join(err, pebbleOf(db).Set(fmt.Appendf(nil, "test%06d", i), value, pebble.NoSync))
	}
	if err := errors.Join(err, pebbleOf(db).Flush(), pebbleOf(db).Flush()); err != nil {
		t.Fatal(err)
	}
}

// missesOfScan reads all keys, and returns how often that missed the block cache.
func missesOfScan(t *testing.T, db *DB) int64 {
	t.Helper()
	before := pebbleOf(db).Metrics().BlockCache.Misses
	it, err := pebbleOf(db).NewIter(nil)
	if err != nil {
		t.Fatal(err)
	}
	for valid := it.First(); valid; {
		valid = it.Next()
	}
	if err := it.Close(); err != nil {
		t.Fatal(err)
	}
	return pebbleOf(db).Metrics().BlockCache.Misses - before
}
