package remote

import (
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/pool"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

func TestWorkerDropsItsBuffersAfterABacklog(t *testing.T) {
	t.Parallel()
	w, plain := new(Worker), variant{stages: &compute.Stages{}}
	var txid batch.Txid
	begin := func(bytes int) *slotRun {
		d, ok := w.received.Get()
		if !ok {
			d = new(plan.Deltas)
		}
		d.Reset(1)
		if err := d.Add(nil, make([]byte, bytes)); err != nil {
			t.Fatal(err)
		}
		j := &compute.Job{Batch: &batch.Batch{Txid: txid}}
		return &slotRun{variant: plain, job: j, received: []*plan.Deltas{d}, generation: w.buffers.Generation()}
	}
	first := begin(2 * pool.MinPeak)
	w.recycle(first)
	reusesFirst := func(bytes, batches int) bool {
		for range batches {
			txid++
			w.recycle(begin(bytes))
			w.recycle(begin(1)) // a slot with little to do
		}
		r := begin(2 * pool.MinPeak)
		defer w.recycle(r)
		return r.received[0] == first.received[0]
	}
	if !reusesFirst(pool.MinPeak, 2*pool.QuietBatches) || !reusesFirst(1, pool.QuietBatches-1) {
		t.Error("a buffer that is needed was dropped")
	}
	if reusesFirst(1, pool.QuietBatches) {
		t.Error("the buffer of the backlog was kept")
	}
}

func TestWorkerKeepsOnlyBuffersThatAreSmallForItsBudget(t *testing.T) {
	t.Parallel()
	const budget, slots, exchanges = 1 << 20, 4, 2
	for size, want := range map[int]bool{budget / 64: true, budget / 16: false} {
		w, d := new(Worker), new(plan.Deltas)
		d.Reset(1)
		if err := d.Add(nil, make([]byte, size)); err != nil {
			t.Fatal(err)
		}
		w.recycle(&slotRun{
			variant: variant{stages: &compute.Stages{}}, job: &compute.Job{Batch: &batch.Batch{}},
			space: spilltest.Space(t, budget), received: []*plan.Deltas{d},
			inputs: make([]exchangeInbox, exchanges), outgoing: make([]messageWriter, slots),
		})
		if _, kept := w.received.Get(); kept != want {
			t.Errorf("a buffer of %d bytes is kept: %t", size, kept)
		}
	}
}
