package pebblestate

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/state"
)

func TestLookupsLoadShardsDuringABacklog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const rows = 100
		l := openLoaded(t, func(o *Options) { o.ResidentBytes = 1 << 20 })
		key := func(n int) []byte { return fmt.Appendf(appendShard([]byte{state.IndexMark}, 0), "%03d", n) }
		var writes []state.Write
		for n := range rows {
			writes = append(writes, set(string(key(n)), "old"))
		}
		mustCommit(t, l.DB, commitOf(1, setOf("join", l.Shards(), writes...), setOf("map", l.Shards(), writes...)))
		snap, err := l.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		defer snap.Close() //nolint:errcheck // it only reads
		wantRow := func(n int, want string) {
			t.Helper()
			c := snap.Cursor("map")
			defer c.Close() //nolint:errcheck // it only reads
			if got, err := c.Lookup(0, key(n)); err != nil || string(got) != want || (got == nil) != (want == "") {
				t.Fatalf("row %d is %q, %v; want %q", n, got, err, want)
			}
		}
		wantResident := func(name string, want int) {
			t.Helper()
			l.depth()
			if got := residentShards(l.DB, name); got != want {
				t.Fatalf("%s has %d resident shards, want %d", name, got, want)
			}
		}

		for n := range rows {
			wantRow(n, "old")
			c := snap.Cursor("join")
			_, _, err := c.Seek(0, key(n))
			if err := also(err, c.Close()); err != nil {
				t.Fatal(err)
			}
		}
		wantRow(-1, "")
		wantResident("map", 0) // as in a replay, nothing has reported a backlog

		l.NoteBacklog(2, true)
		mustCommit(t, l.DB, commitOf(2, setOf("map", l.Shards(), set(string(key(1)), "new"), del(string(key(2))))))
		wantResident("map", 1)
		wantResident("join", 0)
		wantRow(0, "old")
		wantRow(1, "new") // the shard answers, although it is ahead of the snapshot
		wantRow(2, "")

		l.NoteBacklog(3, false)
		wantResident("join", 1)
	})
}

// A version is published before its commit has updated the resident shards.
func TestALookupIsNeverBehindItsSnapshot(t *testing.T) {
	l := openLoaded(t, func(o *Options) { o.ResidentBytes = 1 << 20 })
	key := string(appendShard([]byte{state.IndexMark}, 0)) + "row"
	write := func(name, value string) *state.WriteSet { return setOf(name, l.Shards(), set(key, value)) }
	mustCommit(t, l.DB, commitOf(1, write("first", "old"), write("second", "old")))
	if loaded, err := loadShard(t, l.DB, "second", 0); !loaded {
		t.Fatalf("the shard was not loaded: %v", err)
	}

	var seen []string
	watch := NewWatch(l.DB)
	defer watch.Close()
	before, err := watch.Advance(func(*state.WriteSet) { // it is called after the update of each state
		snap, err := l.Snapshot()
		if err != nil {
			t.Error(err)
			return
		}
		c := snap.Cursor("second")
		value, err := c.Lookup(0, []byte(key))
		seen = append(seen, string(value))
		if err := errors.Join(err, c.Close(), snap.Close()); err != nil {
			t.Error(err)
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer before.Close() //nolint:errcheck // it only reads
	mustCommit(t, l.DB, commitOf(2, write("first", "new"), write("second", "new")))
	if !slices.Equal(seen, []string{"new", "new"}) {
		t.Fatalf("during the commit, lookups have found %q", seen)
	}
}
