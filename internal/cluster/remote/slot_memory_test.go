package remote

import (
	"slices"
	"testing"

	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/sink"
)

// Each slot has a block of output for every slot, so together they can exceed the memory limit.
func TestRoutedOutputIsWithinTheBudgetBetweenSteps(t *testing.T) {
	const slots, steps, valueBytes = 8, 3, 10_000
	r := &slotRun{Slot: &Slot{worker: &Worker{moving: make(pool.Permits, 1)}}, space: spilltest.Space(t, 1)}
	r.output.outbound = make([]outputWriter, slots)
	for step := range int64(steps) {
		err := r.move(t.Context(), func() error {
			for slot := range slots {
				w := &r.output.outbound[slot]
				w.add(r.space, new(outputOrigin), step, &sink.Record{Value: make([]byte, valueBytes)})
				w.endSection()
			}
			return nil
		})
		if want := (step + 1) * slots * valueBytes; err != nil || r.space.Written() < want {
			t.Fatalf("after step %d, %d bytes have spilled, want at least %d; error %v", step, r.space.Written(), want, err)
		}
	}

	var inbox outputInbox
	for block, err := range r.output.outbound[0].finish().All() {
		if err == nil {
			err = inbox.addBlock(r.space, block, 1)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	var indices []int64
	err := inbox.each(0, func(p deliver.Piece) bool {
		indices = append(indices, p.Indices...)
		return true
	})
	if err != nil || !slices.Equal(indices, []int64{0, 1, 2}) {
		t.Errorf("the records %v have arrived; error %v", indices, err)
	}
}
