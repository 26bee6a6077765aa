package pebblestate_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestSeededStoreRefusesWhatWouldLoseRows(t *testing.T) {
	ctx := t.Context()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	refused := func(err error, text string) {
		t.Helper()
		if batch.CodeOf(err) != batch.CodeConfiguration || !strings.Contains(err.Error(), text) {
			t.Errorf("got %v, want a refusal with %q", err, text)
		}
	}
	o := pebblestate.Options{FS: vfs.NewMem(), Dir: "/d", Pipeline: "p", Shards: 1, CreateIfMissing: true}
	db, err := pebblestate.Open(ctx, o)
	must(err)
	row := [][]state.Write{{{Key: []byte("k"), Value: []byte("v")}}}
	sets := []*state.WriteSet{{State: "a", Shards: row}, {State: "old", Shards: row}}
	must(db.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Sets: sets}}))
	place := func(generation uint64, states ...string) error {
		return db.Place(ctx, pebblestate.Placement{Generation: generation, Slots: 2, States: states, Seeded: true})
	}
	must(place(1, "a"))
	must(place(1, "new"))
	must(db.Close())
	if repaired, err := pebblestate.Repair(ctx, o, nil); repaired || err != nil {
		t.Errorf("repair of an intact store: %v, %v", repaired, err)
	}

	db, err = pebblestate.Open(ctx, o)
	must(err)
	defer db.Close()
	if p := db.Placement(); !p.Seeded || !slices.Equal(p.States, []string{"a", "new"}) {
		t.Errorf("the placement is %+v", p)
	}
	refused(place(1, "old"), "state old, which has rows")
	refused(place(2, "a"), "cannot be distributed again")
	refused(db.Place(ctx, pebblestate.Placement{}), "cannot be distributed again")
	refused(db.Migrate(ctx, pebblestate.Migration{Entry: txstate.Entry{Txid: 2}}), "cannot be migrated")
	_, err = db.Digest(ctx)
	refused(err, "cannot be read")
	_, err = db.Checkpoint(ctx, "/copy")
	refused(err, "cannot be read")
}
