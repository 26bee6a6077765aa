package pebblestate

import (
	"fmt"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/state"
)

// Most shards of a cluster's slot are empty, and each page of its rows begins a scan at a key.
func TestAScanFromAKeyDoesNotSeekInEmptyShards(t *testing.T) {
	const rows = 10
	o := testOptions(vfs.NewMem())
	o.Shards = DefaultShards
	db := mustOpen(t, o)
	defer mustClose(t, db)
	var writes []state.Write
	for i := range rows {
		writes = append(writes, set(fmt.Sprint("key-", i), "value"))
	}
	mustCommit(t, db, commitOf(1, setOf("s", o.Shards, writes...)))
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()

	from := []byte("key-4")
	if got := scan(t, snap, "s", from, nil); len(got) != rows-4 {
		t.Errorf("the scan returns %q", got)
	}
	m := merge{
		ctx: t.Context(), db: db, snap: rowSnapshotOf(snap.v), prefix: snap.v.states["s"].prefix, from: from,
		shards: o.Shards, rowsAhead: aheadMax, bytesAhead: aheadBytes, held: new(int),
	}
	defer m.detach()
	if err := m.open(); err != nil {
		t.Fatal(err)
	}
	if seeks := m.it.Stats().ForwardSeekCount[pebble.InterfaceCall]; seeks > rows+1 {
		t.Errorf("the scan begins with %d seeks in %d rows", seeks, rows)
	}
}
