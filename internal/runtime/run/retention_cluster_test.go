package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// heldSlots is a pebblestate.Remote whose copies end when the test sends their result.
type heldSlots struct {
	pebblestate.Remote
	results chan error
}

func (heldSlots) Size(context.Context, pebblestate.Point, string) (pebblestate.Size, error) {
	return pebblestate.Size{}, nil
}

func (s heldSlots) Copy(ctx context.Context, _ pebblestate.Point, _ pebblestate.PutRows) error {
	select {
	case err := <-s.results:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

func TestBatchesContinueWhileTheBaseOfAChangeIsCopied(t *testing.T) {
	w := newLedgerWorld(t, plan.Ledger{})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	w.plan = 1
	w.commit(2, time.Second)
	_, err := w.db.MakeBase(t.Context(), w.now)
	must(err)
	must(w.db.Close())
	slots := heldSlots{results: make(chan error)}
	o := pebblestate.Options{Dir: w.dir, Pipeline: "words", MemTableBytes: 1 << 20, Remote: slots}
	w.db, err = pebblestate.Open(t.Context(), o)
	must(err)
	must(w.db.Place(t.Context(), pebblestate.Placement{Generation: 1, Slots: 2, States: []string{"counts"}, Seeded: true}))

	// passDuringBatches commits two batches during a pass, whose copy then ends with the given result.
	passDuringBatches := func(result error) error {
		begun, ended := make(chan struct{}), make(chan error, 1)
		now := w.now
		w.r.now = func() time.Time { return now }
		w.r.baseBegun = sync.OnceFunc(func() { close(begun) })
		go func() { ended <- w.r.pass(t.Context(), w.db) }()
		<-begun
		w.commit(2, time.Second)
		select {
		case slots.results <- result:
			return <-ended
		case err := <-ended:
			return err
		}
	}
	wantBases := func(want ...batch.Txid) {
		t.Helper()
		bases, err := w.db.Bases()
		must(err)
		var got []batch.Txid
		for _, b := range bases {
			got = append(got, b.Txid)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the bases are at %v, want %v", got, want)
		}
	}

	w.commit(1, time.Second)
	w.plan = 2
	must(w.db.SetPlan(t.Context(), pebblestate.Plan{Sum: w.plan, Definition: []byte("{}")}))
	must(passDuringBatches(nil))
	wantBases(2, 3)
	must(passDuringBatches(nil))
	wantBases(2, 3)

	// A base that is lost is replaced by a later one.
	w.changed = 8
	w.plan = 3
	must(w.db.SetPlan(t.Context(), pebblestate.Plan{Sum: w.plan, Definition: []byte("{}")}))
	w.commit(1, time.Second)
	must(passDuringBatches(errors.New("a slot has moved")))
	close(slots.results) // further copies end at once
	w.r.baseBegun = func() {}
	must(w.r.pass(t.Context(), w.db))
	wantBases(2, 3) // the next attempt is not due yet
	w.r.now = func() time.Time { return w.now.Add(trimEvery) }
	for range 2 {
		must(w.r.pass(t.Context(), w.db))
		wantBases(2, 3, 10)
	}

	// So is that of a rebuild, which keeps the plan, and that of a change which has been rolled back.
	rebuild := func() {
		w.changed = w.txid + 1
		w.commit(1, time.Second)
	}
	changeAndReturn := func() {
		w.plan = 4
		w.commit(1, time.Second)
		w.plan = 3
	}
	want := []batch.Txid{2, 3, 10}
	for _, change := range []func(){rebuild, changeAndReturn} {
		w.commit(2, time.Second)
		must(w.r.pass(t.Context(), w.db))
		change()
		w.commit(2, time.Second)
		must(w.r.pass(t.Context(), w.db))
		want = append(want[1:], w.txid) // each is a full copy, so the oldest makes room
		wantBases(want...)
	}
}
