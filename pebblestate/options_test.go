package pebblestate

import (
	"errors"
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestMemTablesDoNotShrinkTheBlockCache(t *testing.T) {
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	o := testOptions(vfs.NewMem())
	o.CacheBytes, o.MemTableBytes = 12<<20, 4<<20
	db := mustOpen(t, o)
	defer mustClose(t, db)
	// Memtables start small and double, so it takes several to reach their size.
	value := make([]byte, 1<<10)
	for i := range o.CacheBytes / 2 / int64(len(value)) {
		must(db.pebble.Set(fmt.Appendf(nil, "test%06d", i), value, pebble.NoSync))
	}
	must(db.pebble.Flush(), db.pebble.Flush())

	missesOfScan := func() int64 {
		before := db.pebble.Metrics().BlockCache.Misses
		it, err := db.pebble.NewIter(nil)
		must(err)
		for it.First(); it.Valid(); it.Next() {
		}
		must(it.Close())
		return db.pebble.Metrics().BlockCache.Misses - before
	}
	first, second := missesOfScan(), missesOfScan()
	if first < 300 || second > first/10 {
		t.Fatalf("two scans of half the cache's size missed it %d and %d times, want about 400 and few", first, second)
	}
}
