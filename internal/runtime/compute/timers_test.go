package compute

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

func TestALongQueueOfTimersGivesTheSameKeysAsAShortOne(t *testing.T) {
	// The next timer is a committed one, and is in different shards.
	for _, now := range []int64{149, 150, 151, 152} {
		t.Run(fmt.Sprint(now), func(t *testing.T) { checkDueTimers(t, now) })
	}
}

// checkDueTimers reads timers, one for each nanosecond, some of which a batch in flight has set or deleted.
func checkDueTimers(t *testing.T, now int64) {
	const shards, timers = 4, 200
	keyAt := func(wake int64) []byte { return fmt.Appendf(nil, "key %03d", wake) }
	stored, inFlight := NewRowWriter(shards), NewRowWriter(shards)
	var want []string
	for wake := range int64(timers) {
		row := TimerKey("op", wake, keyAt(wake))
		isDeleted := wake%7 == 0
		switch {
		case isDeleted:
			stored.Set(row, []byte{})
			inFlight.Delete(row)
		case wake%7 == 1:
			inFlight.Set(row, []byte{})
		default:
			stored.Set(row, []byte{})
		}
		if wake <= now && !isDeleted {
			want = append(want, string(keyAt(wake)))
		}
	}
	stored.Set(TimerKey("other", 1, []byte("key")), []byte{})
	db, err := pebblestate.Open(t.Context(), pebblestate.Options{
		Dir: "data", FS: vfs.NewMem(), Pipeline: "timers", Shards: shards, CreateIfMissing: true,
	})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	first := pebblestate.Commit{Entry: txstate.Entry{Txid: 1}, Sets: []*state.WriteSet{stored.writeSet(TimersState)}}
	if err := db.Commit(t.Context(), []pebblestate.Commit{first}); err != nil {
		t.Fatal(err)
	}
	prior := Past{Overlays: []Overlays{{TimersState: {shards: inFlight.sorted()}}}}

	// With many slots, each may hold only a few keys.
	for _, c := range []struct {
		slots  int
		isLong bool
	}{{1 << 16, true}, {1, false}} {
		s := NewStages(Config{Program: NewProgram(new(plan.Plan), shards), Procs: 1, Slots: c.slots, Now: time.Now}, nil).On(db)
		space := newTestSpace(t)
		due, next, err := s.dueTimers(t.Context(), &Job{Space: space}, prior, "op", now)
		if err != nil {
			t.Fatal(err)
		}
		if isLong := due.Runs != nil; isLong != c.isLong {
			t.Fatalf("%d slots: the keys are on disk: %v", c.slots, isLong)
		}
		var got []string
		for shard := range shards {
			for q := due.Queue(space, shard, exchange.Except{}); q.Ok; q.Pop() {
				if state.ShardOf(q.Head, shards) != shard {
					t.Errorf("%d slots: %s is in shard %d", c.slots, q.Head, shard)
				}
				got = append(got, string(q.Head))
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || next != now+1 {
			t.Errorf("%d slots: the next timer is at %d, and the keys are %q", c.slots, next, got)
		}
	}
}
