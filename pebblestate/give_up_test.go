package pebblestate

import (
	"errors"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// One query can find a corrupt block, and so have the store closed, while another still reads.
func TestAFailedStoreOutlivesItsSnapshots(t *testing.T) {
	t.Parallel()
	o := testOptions(vfs.NewMem())
	db := mustOpen(t, o)
	mustCommit(t, db, commitOf(1, setOf("s", o.Shards, set("k", "v"))))
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	db.fail(errors.New("a corrupt block"))
	mustClose(t, db)

	var got string
	for row, err := range snap.Scan(t.Context(), "s", nil, nil) {
		if err != nil {
			t.Fatal(err)
		}
		got += string(row.Value)
	}
	if err := snap.Close(); err != nil || got != "v" {
		t.Errorf("the snapshot has %q, and closes with %v", got, err)
	}
}
