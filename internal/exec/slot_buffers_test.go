package exec

import (
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

func TestWorkerDropsItsBuffersAfterABacklog(t *testing.T) {
	t.Parallel()
	w := &Worker{stages: &stages{}}
	begin := func(bytes int) *slotRun {
		d, ok := w.received.get()
		if !ok {
			d = new(plan.Deltas)
		}
		d.Reset(1)
		if err := d.Add(nil, make([]byte, bytes)); err != nil {
			t.Fatal(err)
		}
		return &slotRun{received: []*plan.Deltas{d}, generation: w.buffers.generation()}
	}
	first := begin(2 * minPeak)
	w.recycle(first)
	reusesFirst := func(bytes, runs int) bool {
		for range runs {
			w.recycle(begin(bytes))
		}
		r := begin(2 * minPeak)
		defer w.recycle(r)
		return r.received[0] == first.received[0]
	}
	if !reusesFirst(minPeak, 2*quietRuns) || !reusesFirst(1, quietRuns-1) {
		t.Error("a buffer that is needed was dropped")
	}
	if reusesFirst(1, quietRuns) {
		t.Error("the buffer of the backlog was kept")
	}
}
