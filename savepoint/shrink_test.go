package savepoint_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/savepoint"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate/txstatetest"
)

func TestASavepointLeavesOutDeletedRows(t *testing.T) {
	db := store(t, 0)
	write := func(txid batch.Txid, w state.Write, rows int) {
		s := &state.WriteSet{State: "s", Shards: make([][]state.Write, db.Shards())}
		for n := range rows {
			w.Key = fmt.Appendf(nil, "id-%06d", n)
			i := state.ShardOf(w.Key, db.Shards())
			s.Shards[i] = append(s.Shards[i], w)
			s.Writes++
		}
		e, positions := txstatetest.Simple(txid, 1)
		if err := db.Commit(t.Context(), []pebblestate.Commit{{Entry: e, Positions: positions, Sets: []*state.WriteSet{s}}}); err != nil {
			t.Fatal(err)
		}
	}
	const rows = 50_000
	p := savepoint.At(t.TempDir(), pipeline)
	write(1, state.Write{Op: state.Set, Value: []byte("seen")}, rows)
	before := create(t, p, db, "before")
	write(2, state.Write{Op: state.Delete}, rows-2)
	after := create(t, p, db, "after")
	if after.Bytes > before.Bytes/4 {
		t.Errorf("2 rows take %d bytes, and %d took %d", after.Bytes, rows, before.Bytes)
	}
	holds(t, storeOf(p, "after"), 2)
}
