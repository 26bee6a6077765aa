package cdc

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/format/debezium"
	"github.com/tridentd/tridentd/internal/plan"
)

// snapshotOf returns the rows of a snapshot of PostgreSQL. Its time is its LSN.
func snapshotOf(lsn int64, row string, keys ...string) (events []Event) {
	for i, key := range keys {
		e := change(debezium.OpSnapshot, 0, lsn, key, row)
		e.Position.Time = lsn
		e.Position.Log = east
		e.EndsSnapshot = i == len(keys)-1
		events = append(events, e)
	}
	return events
}

func changeAt(op debezium.Op, lsn int64, key, row string) []Event {
	e := change(op, lsn-1, lsn, key, row)
	e.Position.Time = lsn
	e.Position.Log = east
	return []Event{e}
}

func TestWholeSnapshotsInAnyBatchesAndPartitions(t *testing.T) {
	all := slices.Concat(
		snapshotOf(10, "first", "a", "b", "c", "d"),
		changeAt(debezium.OpInsert, 20, "e", "missed"), changeAt(debezium.OpUpdate, 30, "a", "updated"),
		snapshotOf(50, "second", "a", "f", "d"),
		changeAt(debezium.OpInsert, 60, "c", "again"), changeAt(debezium.OpDelete, 70, "f", ""),
	)
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		partitions := make([][]Event, 1+r.IntN(3))
		partitionOf := r.Perm(6)
		for _, e := range all {
			n := partitionOf[e.Key[0]-'a'] % len(partitions)
			e.Origin.Partition.Number = int32(n)
			e.Snapshots = debezium.WholeSnapshots
			partitions[n] = append(partitions[n], e)
		}
		x := newStore(t)
		for slices.ContainsFunc(partitions, func(p []Event) bool { return len(p) > 0 }) {
			var events []Event
			for n, p := range partitions {
				taken := r.IntN(len(p) + 1)
				events = append(events, p[:taken]...)
				partitions[n] = p[taken:]
			}
			x.apply(events...)
		}
		x.expect("map[a:second c:again d:second]")
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func TestOnlyALackingRowStopsTheRun(t *testing.T) {
	first := snapshotOf(10, "first", "a", "b")
	unmarked := snapshotOf(50, "second", "a", "b")[:1]
	for name, c := range map[string]struct {
		batches [][]Event
		stops   bool
	}{
		"all rows":                  {[][]Event{first, snapshotOf(50, "second", "a", "b", "c")}, false},
		"a repeated snapshot":       {[][]Event{first, first}, false},
		"an unfinished one":         {[][]Event{first, unmarked}, false},
		"a row that was deleted":    {[][]Event{first, changeAt(debezium.OpDelete, 20, "b", ""), snapshotOf(50, "", "a")}, false},
		"a lacking row":             {[][]Event{first, snapshotOf(50, "second", "a")}, true},
		"a change ends it":          {[][]Event{first, unmarked, changeAt(debezium.OpInsert, 60, "c", "")}, true},
		"after nothing but changes": {[][]Event{changeAt(debezium.OpInsert, 20, "b", ""), snapshotOf(50, "", "a")}, true},
		"a late row":                {[][]Event{first, snapshotOf(50, "", "a", "b"), changeAt(debezium.OpInsert, 20, "c", "")}, true},
	} {
		x := newStore(t)
		x.stopped = new([]error)
		for _, events := range c.batches {
			x.apply(events...)
		}
		if len(*x.stopped) > 0 != c.stops {
			t.Errorf("%s: the errors are %v", name, *x.stopped)
		}
	}
}

func TestTheLastSnapshotOfAnEarlierReleaseIsChecked(t *testing.T) {
	x := newStore(t)
	for _, e := range slices.Concat(snapshotOf(10, "first", "a", "b"), snapshotOf(50, "second", "a")) {
		e.Snapshots = debezium.PartialSnapshots
		x.apply(e)
	}
	log := x.states["t.log"]
	noneIsRead := enc.AppendUvarint(nil, 0)
	stored := log[string(onlyKey)]
	log[string(onlyKey)] = stored[:len(stored)-len(noneIsRead)]

	insert := changeAt(debezium.OpInsert, 60, "c", "new")[0]
	insert.Snapshots = debezium.WholeSnapshots
	x.apply(insert)
	x.expect("map[a:second c:new]")
}

// awaiting makes the store wait for the partitions of its source, which has a setting.
func (x *store) awaiting(kind debezium.Snapshots) {
	awaitSnapshots(&plan.Plan{Computation: plan.Computation{Exchanges: x.exchanges}}, map[string]ChangeSource{"": {Snapshots: kind}})
}

// applyNext runs a batch a second after the previous one. isRead says that it reads all partitions to their ends.
func (x *store) applyNext(isRead bool, events ...Event) {
	x.t.Helper()
	x.now = max(x.now, int64(time.Hour)) + int64(time.Second)
	x.through = 1
	if isRead {
		x.through = x.now - int64(plan.ReadMargin)
	}
	x.apply(events...)
}

func TestASnapshotEndsOnceAllPartitionsAreRead(t *testing.T) {
	second := snapshotOf(50, "second", "b", "a")
	second[0].Origin.Partition.Number = 1
	for _, kind := range []debezium.Snapshots{debezium.UnknownSnapshots, debezium.WholeSnapshots} {
		x := newStore(t)
		x.awaiting(kind)
		x.applyNext(true, snapshotOf(10, "first", "a", "b")...)
		x.applyNext(false, second[1])
		x.applyNext(false)
		x.expect("map[a:second b:first]")
		x.applyNext(true, second[0])
		x.expect("map[a:second b:second]")
		if len(x.timers["t.log"]) > 0 {
			t.Error("the log still has a timer")
		}
	}
}

func TestASettingAppliesToASnapshotThatIsEnding(t *testing.T) {
	for kind, want := range map[debezium.Snapshots]string{
		debezium.UnknownSnapshots: "map[a:second b:first]",
		debezium.PartialSnapshots: "map[a:second b:first]",
		debezium.WholeSnapshots:   "map[a:second]",
	} {
		x := newStore(t)
		x.stopped = new([]error)
		x.awaiting(debezium.UnknownSnapshots)
		x.applyNext(true, snapshotOf(10, "first", "a", "b")...)
		x.applyNext(false, snapshotOf(50, "second", "a")...)
		x.awaiting(kind)
		x.applyNext(true)
		x.expect(want)
		if len(*x.stopped) > 0 != (kind == debezium.UnknownSnapshots) {
			t.Errorf("with the setting %d, the errors are %v", kind, *x.stopped)
		}
	}
}
