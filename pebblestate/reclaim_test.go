package pebblestate

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/cockroachdb/pebble/v2/vfs/errorfs"
)

// The newest base has the store's txid, so Reclaim has to replace it under the same name.
func TestReclaimCrash(t *testing.T) {
	t.Parallel()
	mem := vfs.NewCrashableMem()
	points := &crashPoints{fs: mem, rnd: rand.New(rand.NewPCG(1, 11)), every: 2}
	o := testOptions(errorfs.Wrap(mem, points))
	o.MemTableBytes = 64 << 10
	db := mustOpen(t, o)
	points.created.Store(true)
	rows := setOf("s", o.Shards, set("k", "v"))
	want := model{"s": {}}
	want.apply(rows)
	mustCommit(t, db, commitOf(1, rows))
	if _, err := db.MakeBase(t.Context(), baseTime); err != nil {
		t.Fatal(err)
	}
	points.promised.Store(1)
	if result, err := Reclaim(t.Context(), db); err != nil || result.Base != 1 {
		t.Fatalf("%+v, %v", result, err)
	}
	if bases, err := db.Bases(); err != nil || len(bases) != 1 || bases[0].Created.Equal(baseTime) {
		t.Fatalf("the base has not been replaced: %+v, %v", bases, err)
	}
	mustClose(t, db)

	crashes := 0
	for _, im := range points.images {
		if im.promised == 0 {
			continue
		}
		crashes++
		db := mustOpen(t, testOptions(im.fs))
		mustHold(t, db, want)
		for _, txid := range basesOf(t, db) {
			base := mustOpenBase(t, db, txid, fmt.Sprint("/scratch/", txid))
			mustHold(t, base, want)
			mustClose(t, base)
		}
		if _, err := Reclaim(t.Context(), db); err != nil {
			t.Fatalf("%s: %v", im.op, err)
		}
		if names, err := listDir(im.fs, testDir+"/base"); err != nil || len(names) != len(basesOf(t, db)) {
			t.Errorf("%s: base/ holds %q, %v", im.op, names, err)
		}
		mustClose(t, db)
	}
	if crashes < 5 {
		t.Errorf("only %d crash points", crashes)
	}
}

// A store can be closed or reopened while Reclaim waits.
func TestReclaimStopsWaitingForAClosedStore(t *testing.T) {
	t.Parallel()
	db := mustOpen(t, testOptions(vfs.NewMem()))
	mustClose(t, db)
	if err := db.awaitCompactions(t.Context()); !errors.Is(err, ErrClosed) {
		t.Errorf("got %v", err)
	}
}
