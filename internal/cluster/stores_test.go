package cluster

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/cluster/protocol"
	"github.com/tridentd/tridentd/internal/cluster/slotdir"
	"github.com/tridentd/tridentd/pebblestate"
)

func TestStoresOfSlotsThatHaveMovedExpire(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	dir := slotdir.Dir(t.TempDir())
	for slot := range 7 {
		check(os.Mkdir(dir.Path(slot), 0o750))
		check(os.WriteFile(filepath.Join(dir.Path(slot), "rows"), make([]byte, 100), 0o600))
	}
	check(os.WriteFile(filepath.Join(dir.Path(4), "SEED"), nil, 0o600))
	st := &Status{Worker: "this", Slots: []SlotStatus{
		0: {Worker: "this", Phase: Ready},
		1: {Worker: "other", Phase: Ready},
		2: {Worker: "other", Phase: Restoring},
		3: {Worker: "other", Phase: Ready}, // it returns for a while
		4: {Worker: "other", Phase: Ready},
		5: {Worker: "other", Phase: Ready}, // that is outdated: this worker uses it
	}}
	var published fabric.Stored
	restart := func() *localStores {
		l := &localStores{dir: dir, log: hclog.NewNullLogger(), inUse: map[int]bool{}}
		l.publish = func(s fabric.Stored) { published = s }
		l.load()
		l.use(5)
		return l
	}
	l := restart()
	began := time.Now().Truncate(time.Second)
	sweepLeaves := func(after time.Duration, want ...int) {
		t.Helper()
		_, err := l.sweep(t.Context(), st, began.Add(after), movedRetention)
		check(err)
		entries, err := os.ReadDir(string(dir))
		check(err)
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		told := slices.Sorted(slices.Values(slices.Concat(published.Recent, published.Other)))
		if fmt.Sprint(names) != fmt.Sprint(want) || !slices.Equal(told, want) {
			t.Fatalf("after %s the disk has %v, and the group knows of %v, want %v", after, names, told, want)
		}
	}
	sweepLeaves(0, 0, 1, 2, 3, 4, 5, 6)

	l = restart()
	if !slices.Equal(published.Recent, []int{0, 2, 5, 6}) {
		t.Errorf("the recent stores are %v", published.Recent)
	}
	release := l.use(3)
	release()
	sweepLeaves(movedRetention-time.Second, 0, 1, 2, 3, 4, 5, 6)
	sweepLeaves(movedRetention, 0, 2, 3, 4, 5, 6)

	st.Slots[2].Phase = Ready
	sweepLeaves(2*movedRetention, 0, 2, 4, 5, 6)

	lock, err := pebblestate.LockDir(t.Context(), dir.Path(2))
	check(err)
	impatient, cancel := context.WithCancel(t.Context())
	cancel()
	if discarded, err := dir.Discard(impatient, 2); discarded || err == nil {
		t.Fatalf("an open store: discarded %v, error %v", discarded, err)
	}
	check(lock.Close())

	// A stopped worker keeps the slots that it ran last.
	if bytes, err := dir.Reclaim(t.Context(), false); err != nil || bytes != 200 {
		t.Fatalf("%d bytes are reclaimed, want 200; error %v", bytes, err)
	}
	l = restart()
	sweepLeaves(3*movedRetention, 0, 4, 5)
}

// An owner reports that it is restored before a master has told it whether its journal has all committed batches.
func TestASlotHasNotMovedToAnOwnerThatLacksCommittedBatches(t *testing.T) {
	const generation, committed = 1, 10
	placement := protocol.Placement{Generation: generation, Seeded: true}
	m := &Master{
		machine: protocol.NewMaster(1, 1, protocol.Ref{Txid: committed}, placement),
		last:    committed, awaited: make([]time.Time, 1), arrivals: make([]arrival, 1),
	}
	restore := func(epoch batch.Epoch, applied batch.Txid) {
		owner := protocol.NewSlot(0, epoch, "other")
		owner.Restored(generation, applied, nil)
		m.noteReport(owner.Report())
		m.machine.Receive(protocol.Envelope{To: protocol.ToMaster, Message: owner.Report()})
		m.machine.Take() // the owner gets no answer
	}
	expect := func(when string, want bool) {
		t.Helper()
		st := Status{Worker: "this", Slots: m.slots()}
		if phase := st.Slots[0].Phase; phase != Ready {
			t.Fatalf("%s: the slot is %s", when, phase)
		}
		if got := st.hasMoved(0); got != want {
			t.Errorf("%s: moved is %t, with the status %+v", when, got, st.Slots[0])
		}
	}
	restore(2, committed-3)
	expect("after a restore from a truncated journal", false)
	restore(3, committed)
	expect("after a complete restore", true)
	m.last += 5
	expect("while the owner's report lags behind later batches", true)
	restore(4, committed)
	expect("after the loss of those batches", false)
}
