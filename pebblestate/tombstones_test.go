package pebblestate

import (
	"encoding/binary"
	"testing"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/state"
)

func TestRangeDeletionsDoNotPileUpInOneTable(t *testing.T) {
	const windows = 4 * maxRangeDeletions / DefaultShards
	o := testOptions(vfs.NewMem())
	o.Shards, o.MemTableBytes = DefaultShards, DefaultMemTableBytes
	db := mustOpen(t, o)
	defer mustClose(t, db)
	window := func(i int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(i)) }
	for i := 1; i <= windows; i++ {
		set := setOf("s", DefaultShards, state.Write{Op: state.Set, Key: append(window(i), 'k'), Value: []byte{}})
		set.DropWindows = [][]byte{window(i - 1)}
		mustCommit(t, db, commitOf(batch.Txid(i), set))
	}
	if digests, err := db.StateDigests(t.Context()); err != nil || len(digests) != 1 || digests[0].Rows != 1 {
		t.Errorf("%v, %v; want the row of the last window", digests, err)
	}
	if err := pebbleOf(db).Flush(); err != nil {
		t.Fatal(err)
	}
	levels, err := pebbleOf(db).SSTables(pebble.WithProperties())
	if err != nil {
		t.Fatal(err)
	}
	var most uint64
	for _, table := range levels[0] {
		most = max(most, table.Properties.NumRangeDeletions)
	}
	if most == 0 || most > (MemTables-1)*maxRangeDeletions { // a flush takes all memtables that wait
		t.Errorf("the fullest table has %d of %d range deletions", most, windows*DefaultShards)
	}
}
