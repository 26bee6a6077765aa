package pebblestate

import (
	"encoding/binary"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

// slideWindows commits n batches. Each writes a row to a new window and drops the previous one, and is then read.
func slideWindows(tb testing.TB, db *DB, n int) {
	window := func(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }
	for i := 1; i <= n; i++ {
		set := setOf("s", DefaultShards, state.Write{Op: state.Set, Key: append(window(i), 'k'), Value: []byte{}})
		set.DropWindows = [][]byte{window(i - 1)}
		if err := db.Commit(tb.Context(), []Commit{commitOf(batch.Txid(i), set)}); err != nil {
			tb.Fatal(err)
		}
		digests, err := db.StateDigests(tb.Context())
		if err != nil || len(digests) != 1 || digests[0].Rows != 1 {
			tb.Fatalf("after txid %d: %v, %v; want one row", i, digests, err)
		}
	}
}

func openForWindows(tb testing.TB) *DB {
	db, err := Open(tb.Context(), Options{Dir: "db", FS: vfs.NewMem(), Pipeline: "p", CreateIfMissing: true})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = db.Close() })
	return db
}

func TestRangeDeletionsDoNotPileUpInOneTable(t *testing.T) {
	const windows = 3 * maxRangeDeletions / DefaultShards
	db := openForWindows(t)
	slideWindows(t, db, windows)
	if err := db.pebble.Flush(); err != nil {
		t.Fatal(err)
	}
	levels, err := db.pebble.SSTables(pebble.WithProperties())
	if err != nil {
		t.Fatal(err)
	}
	if len(levels[0]) < 2 { // a flush may take two memtables
		t.Errorf("the deletions of %d windows are in %d tables", windows, len(levels[0]))
	}
}

// BenchmarkDropWindows reports the time for each of many short windows.
func BenchmarkDropWindows(b *testing.B) {
	const windows = 1000
	for b.Loop() {
		slideWindows(b, openForWindows(b), windows)
	}
	b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*windows), "µs/window")
}
