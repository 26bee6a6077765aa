package fill

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestARoundReadsChangesInTheOrderOfTheStore(t *testing.T) {
	const changes = 1000
	w := newLoadWorld(t)
	f := newFollower(Input{Store: w.host, State: "table"})
	defer f.close()
	w.must(f.begin())
	f.end()
	w.insert(changes / 2)
	w.insert(changes / 2)
	w.must(f.begin())
	var read []string
	w.must(f.read(t.Context(), 0, func(key, _, _ []byte) error {
		read = append(read, fmt.Sprintf("%05d %s", state.ShardOf(key, w.host.Shards()), key))
		return nil
	}))
	if len(read) != changes || !slices.IsSorted(read) {
		t.Errorf("the round has read these %d shards and keys: %q", len(read), read)
	}
}

// windowSlots is a pebblestate.Remote that has one row at the start of every range. It counts its reads.
type windowSlots struct {
	pebblestate.Remote
	reads int
}

func (s *windowSlots) ReadRanges(_ context.Context, _ pebblestate.Point, read pebblestate.SlotRead, yield func(pebblestate.Row) bool) error {
	s.reads++
	for _, keys := range read.Ranges {
		if !yield(pebblestate.Row{Key: keys.From}) {
			break
		}
	}
	return nil
}

func TestWindowsAreReadFromTheSlotsTogether(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx := t.Context()
	slots := new(windowSlots)
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: t.TempDir(), Pipeline: "p", CreateIfMissing: true, Remote: slots})
	must(err)
	defer db.Close()
	must(db.Commit(ctx, []pebblestate.Commit{{Entry: txstate.Entry{Txid: 1}, Schemas: []state.Schema{{Name: "w", Kind: "opaque"}}}}))
	for _, seeded := range []bool{false, true} {
		must(db.Place(ctx, pebblestate.Placement{Generation: 1, Slots: 2, States: []string{"w"}, Seeded: seeded}))
	}
	snap, err := db.Snapshot()
	must(err)
	defer snap.Close()

	var read []byte
	in := Input{State: "w", Windows: []Window{{Start: []byte("a")}, {Start: []byte("c")}, {Start: []byte("d")}}}
	must(readWindows(ctx, snap, &in, func(key, _, _ []byte) error {
		read = append(read, key...)
		return nil
	}))
	if string(read) != "acd" || slots.reads != 1 {
		t.Errorf("%d reads have found the windows %q", slots.reads, read)
	}
}
