package executor

import (
	"slices"
	"sync/atomic"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
)

// While memory is short no batch begins before the one in front of it has committed, and all records are worked on nevertheless.
func TestShortOfMemory(t *testing.T) {
	w := newWorld(t)
	w.fill(200)
	w.pressed = func() bool { return true }
	var inFlight, most, putOff atomic.Int64
	waits := make(chan struct{})
	w.putOff = func() {
		if putOff.Add(1) == 1 {
			close(waits)
		}
	}
	w.hook = func(call string, _ *batch.Batch, after bool) error {
		switch {
		case call == "process" && !after:
			<-waits // the next one is asked for while the first is at work
			most.Store(max(most.Load(), inFlight.Add(1)))
		case call == "commit" && after:
			inFlight.Add(-1)
		}
		return nil
	}
	o := w.once(vfs.NewMem())
	if err := o.check(w); err != nil {
		t.Error(err)
	}
	if n := putOff.Load(); n > int64(len(o.entries)) {
		t.Errorf("%d batches waited, of %d", n, len(o.entries))
	}
	if len(o.entries) < 12 || most.Load() != 1 {
		t.Errorf("%d batches, at most %d in flight", len(o.entries), most.Load())
	}
}

// Three partitions have a backlog at once. The first batch, which didn't know, still has its bound; from the second on they have equal shares.
func TestRecordsInFlight(t *testing.T) {
	w := newWorld(t)
	w.batch.MaxRecords, w.records = 0, 4*30
	w.fill(200)
	o := w.once(vfs.NewMem())
	if err := o.check(w); err != nil {
		t.Error(err)
	}
	for i, want := range [][]int64{{30, 1, 1}, {10, 10, 10}} {
		var got []int64
		for _, r := range o.entries[i].Ranges {
			got = append(got, r.Records)
		}
		if !slices.Equal(got, want) {
			t.Errorf("batch %d has %v records, want %v", i+1, got, want)
		}
	}
}

// Batches whose changes outweigh what may be in flight go two at a time, light ones as many as are asked for.
func TestLargeChangesBoundWhatIsInFlight(t *testing.T) {
	for maxBytes, want := range map[int64]int{1: 2, 1 << 30: 4} {
		w := newWorld(t)
		w.batch.MaxBytes = maxBytes
		w.fill(200)
		p, err := w.start(vfs.NewMem())
		if err != nil {
			t.Fatal(err)
		}
		var planned []*batch.Batch
		for txid := range batch.Txid(4) {
			b := &batch.Batch{Txid: txid + 1, Attempt: batch.Attempt{Epoch: p.Epoch(), N: 1}, Time: w.now()}
			ok, err := p.Plan(t.Context(), b, false)
			if ok {
				planned = append(planned, b)
				err = p.Process(t.Context(), b)
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if len(planned) != want {
			t.Errorf("with %d bytes %d batches are in flight, want %d", maxBytes, len(planned), want)
		}
		slices.Reverse(planned)
		p.Abort(planned)
		if err := p.finish(); err != nil {
			t.Fatal(err)
		}
	}
}

func TestFirstBatchOfABacklogRunsAlone(t *testing.T) {
	w := newWorld(t)
	w.batch.MaxRecords, w.batch.MaxPending, w.backlog = 0, 0, 1<<30
	w.fill(3000)
	p, err := w.start(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	plan := func(txid batch.Txid, want bool) *batch.Batch {
		t.Helper()
		b := &batch.Batch{Txid: txid, Attempt: batch.Attempt{Epoch: p.Epoch(), N: 1}, Time: w.now()}
		if ok, err := p.Plan(t.Context(), b, false); ok != want || err != nil {
			t.Fatalf("txid %d: planned %t, want %t: %v", txid, ok, want, err)
		}
		return b
	}
	first := plan(1, true)
	w.fill(10)
	plan(2, false)
	if err := p.Process(t.Context(), first); err != nil {
		t.Fatal(err)
	}
	p.Abort([]*batch.Batch{plan(2, true), first})
	if err := p.finish(); err != nil {
		t.Fatal(err)
	}
}
