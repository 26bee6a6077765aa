package pebblestate

import (
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// A batch is cancelled by a panic, which may pass through any scan. An iterator that stayed open would make Close panic.
func TestAPanicInAScanLeavesNoIterator(t *testing.T) {
	const stop = "the batch is cancelled"
	for name, scan := range map[string]func(*Snapshot){
		"Scan": func(s *Snapshot) {
			for range s.Scan(t.Context(), "counts", nil, nil) {
				panic(stop)
			}
		},
		"ScanShard": func(s *Snapshot) {
			for range s.ScanShard(t.Context(), "counts", 0, nil, nil) {
				panic(stop)
			}
		},
		"ReadShard": func(s *Snapshot) {
			_ = ReadShard(s, "counts", 0, func(_, _ []byte) bool { panic(stop) })
		},
		"Entries": func(s *Snapshot) {
			for range (store{s.db}).Entries(t.Context(), 1, 0) {
				panic(stop)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := mustOpen(t, testOptions(vfs.NewMem()))
			mustCommit(t, db, commitOf(1, setOf("counts", 4, counts(100, 1)...)))
			if err := pebbleOf(db).Flush(); err != nil {
				t.Fatal(err)
			}
			snap, err := db.Snapshot()
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, db)
			defer snap.Close()
			defer func() {
				if got := recover(); got != stop {
					t.Errorf("the scan ended with %v", got)
				}
			}()
			scan(snap)
		})
	}
}
