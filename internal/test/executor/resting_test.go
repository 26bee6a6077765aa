package executor

import (
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/txstate"
)

func TestQuietSourceRestsUntilItSignals(t *testing.T) {
	w := newWorld(t)
	w.batch.MaxRecords = 1
	w.events.add(0, record("ann", 1, 0))
	w.lines.add(0, slices.Repeat([]string{"ann a"}, 3*exec.RestAfter)...)
	p, err := w.start(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	var asked int64
	p.done = func(e *txstate.Entry) bool {
		if e.Txid == 3*exec.RestAfter {
			asked = w.events.asked.Load()
			w.events.add(1, record("bob", 1, 0)) // in a new partition
		}
		return slices.ContainsFunc(e.Ranges, func(r txstate.RangeEntry) bool { return r.Number == 1 })
	}
	if err := p.finish(); err != nil {
		t.Fatal(err)
	}
	if asked > 2*exec.RestAfter {
		t.Errorf("in %d batches, a source without data was asked %d times", 3*exec.RestAfter, asked)
	}
}

func TestRestingSourceIsPlannedAgainAfterAnAbort(t *testing.T) {
	w := newWorld(t)
	w.events.add(0, record("ann", 1, 0))
	w.lines.add(0, slices.Repeat([]string{"ann a"}, 2*int(w.batch.MaxRecords))...)
	p, err := w.start(vfs.NewMem())
	if err != nil {
		t.Fatal(err)
	}
	plan := func(txid batch.Txid, want bool) *batch.Batch {
		t.Helper()
		b := &batch.Batch{Txid: txid, Time: clock0}
		if ok, err := p.Plan(t.Context(), b, false); err != nil || ok != want {
			t.Fatalf("planning txid %d: %t, %v; want %t", txid, ok, err, want)
		}
		return b
	}
	first, second := plan(1, true), plan(2, true)
	for range 2 * exec.RestAfter {
		plan(3, false)
	}
	p.Abort([]*batch.Batch{second})
	p.Abort([]*batch.Batch{plan(2, true), first})
	if err := p.finish(); err != nil {
		t.Fatal(err)
	}
}
