package remote

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/cluster/protocol"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/exchange"
)

func TestBatchesShrinkUntilTheyAreRefusedAndGrowAgain(t *testing.T) {
	t.Parallel()
	const backlog = 100
	d, refusal := new(Dispatcher), overflowOf(1<<20)
	next := func() *batch.Batch {
		return &batch.Batch{Ranges: []batch.Range{{End: d.Bound(batch.Partition{}, 0, emitter.Limit{Records: backlog}).Records}}}
	}
	if err := d.sizer.noteOverflow(next(), Sizing{}, refusal, nil); !errors.Is(err, refusal) || d.RunsAlone() {
		t.Fatalf("a recorded batch: %v", err)
	}
	planned := Sizing{Batches: 4}
	for _, want := range []int64{backlog, 25, 6, 1} {
		err := d.sizer.noteOverflow(next(), planned, refusal, nil)
		if got := next().Ranges[0].End; !errors.Is(err, coordinator.ErrInterrupted) || !d.RunsAlone() || got != want {
			t.Fatalf("%d records, want %d: %v", got, want, err)
		}
		planned.Batches = 1
	}
	if err := d.sizer.noteOverflow(next(), planned, refusal, nil); !errors.Is(err, refusal) {
		t.Fatalf("a batch of one record: %v", err)
	}
	for range 9 * calmBatches {
		d.sizer.noteCommit(next())
	}
	if got := next().Ranges[0].End; got != backlog || d.RunsAlone() {
		t.Errorf("after many commits: %d records, alone %t", got, d.RunsAlone())
	}
}

// runOn returns slot 0 of a run whose three slots are on three workers.
func runOn(ctx context.Context, w *Worker, txid batch.Txid, batches int) (*slotRun, error) {
	r := &slotRun{Slot: w.Slot(0, nil), job: &compute.Job{Batch: &batch.Batch{Txid: txid}}}
	r.runs[protocol.Run{Seq: uint64(txid)}] = r
	return r, r.reserve(ctx, protocol.Run{Seq: uint64(txid)}, allotment{batches, []int{0, 1, 2}})
}

func limitedWorker(ceiling int64) *Worker {
	return NewWorker(WorkerConfig{
		Plan: &plan.Plan{}, Stages: compute.Config{Program: &compute.Program{}, Procs: 1}, Ceiling: ceiling,
	})
}

func TestSendersShareWhatOneWorkerMayReceive(t *testing.T) {
	t.Parallel()
	const ceiling = 6 << 20
	const part = ceiling / inboundShare / 3
	for name, test := range map[string]struct {
		reply, frame, senders int
		turn                  turn
		fixed                 bool
		fits                  bool
	}{
		"within the parts": {reply: part, frame: part, fits: true},
		"large frame":      {frame: part + 1},
		"large reply":      {reply: part + 1},
		"only sender":      {frame: 2 * part, senders: 1, fits: true},
		"round of one":     {reply: 2 * part, turn: turn{1, 1}, fits: true},
		"round of all":     {reply: 2 * part, turn: turn{1, 3}},
		"recorded batch":   {reply: 2 * part, frame: 2 * part, fixed: true, fits: true},
		"own copies":       {reply: 2 * part, frame: 2 * part, senders: 1},
	} {
		batches := 1
		if test.fixed {
			batches = 0
		}
		r, err := runOn(t.Context(), limitedWorker(ceiling), 1, batches)
		if err == nil {
			r.frames, r.turn = [][]byte{nil, make([]byte, test.frame), nil}, test.turn
			err = r.holdOutput(make([]byte, test.reply), 0, test.senders)
		}
		if test.fits && err != nil || !test.fits && batch.CodeOf(err) != batch.CodeBatchTooLarge {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestRunWithAllMemoryWaitsForEarlierOnes(t *testing.T) {
	t.Parallel()
	w := limitedWorker(1 << 20)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	waits := func(txid batch.Txid, batches int) bool {
		r, err := runOn(ended, w, txid, batches)
		r.Close()
		return err != nil
	}
	earlier, _ := runOn(ended, w, 5, 4)
	if waits(6, 4) || waits(4, 1) || !waits(6, 1) {
		t.Error("only a later run with all memory should wait")
	}
	earlier.Close()
	if waits(6, 1) {
		t.Error("a run waits for a slot that has been closed")
	}
}

func TestFramesOfEarlierRoundsDoNotCount(t *testing.T) {
	t.Parallel()
	const ceiling = 6 << 20
	r, _ := runOn(t.Context(), limitedWorker(ceiling), 1, 1)
	r.frames = [][]byte{nil, make([]byte, ceiling/inboundShare/3), nil}
	for i, round := range []int{1, 2, 2} {
		r.turn = turn{round, 3}
		if err := r.holdOutput(nil, 0, 0); (err != nil) != (i == 2) {
			t.Errorf("call %d: %v", i, err)
		}
	}
}

func TestWaitForMemoryEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := limitedWorker(1 << 20)
		_, _ = runOn(t.Context(), w, 1, 0)
		_, err := runOn(t.Context(), w, 2, 0)
		if e, ok := errors.AsType[*batch.Error](err); !ok || e.Op != opWait {
			t.Errorf("got %v", err)
		}
	})
}

func TestRecordedBatchWaitsForMoreWorkers(t *testing.T) {
	t.Parallel()
	var s sizer
	for attempt := range patience + 1 {
		err := s.noteOverflow(&batch.Batch{}, Sizing{}, overflowOf(1<<20), []string{"one", "one"})
		if (batch.KindOf(err) == batch.Permanent) != (attempt == patience) {
			t.Fatalf("attempt %d: %v", attempt, err)
		}
	}
}

func TestLaterBatchDoesNotReplaceACut(t *testing.T) {
	t.Parallel()
	d := new(Dispatcher)
	read := func(start, end int64, cuts ...cut) {
		tasks := []compute.Task{{TaskOutput: &exchange.TaskOutput{Input: batch.Input{Records: end - start, Bytes: end - start}}}}
		if cuts != nil {
			tasks = nil
		}
		if err := d.sizer.noteRead([]batch.Range{{Start: start, End: end}}, tasks, cuts); (err != nil) != (cuts != nil) {
			t.Fatal(err)
		}
	}
	expect := func(from, want int64) {
		t.Helper()
		if got := d.Bound(batch.Partition{}, from, emitter.Limit{Records: 100, Bytes: 1000}).Records; got != want {
			t.Errorf("%d records from offset %d, want %d", got, from, want)
		}
	}
	read(0, 100, cut{offset: 40, fitting: 30, recordBytes: 200})
	read(100, 200)
	read(200, 300, cut{offset: 201, fitting: 1, recordBytes: 900})
	expect(0, 30)
	read(0, 30)
	expect(30, 10)
	expect(40, 5)
	read(40, 45)
	expect(45, 100)
}
