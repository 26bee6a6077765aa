package cluster

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/effort"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/base/spill/spilltest"
	"github.com/tridentd/tridentd/internal/cluster/share"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
)

func TestALongStepHangsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Worker{cfg: Config{Plan: new(plan.Plan), Monitor: new(monitor.Monitor)}}
		ctx := w.cfg.Monitor.Begin(t.Context(), new(monitor.Work))
		done := w.watchStep("a step")
		for name, work := range map[string]func() error{
			"processes rows": func() error {
				var meter effort.Meter
				return meter.Run(ctx, 0, (*spill.Space)(nil), func() error {
					meter.Emit()
					return nil
				})
			},
			"writes a file": func() error {
				_, err := watchedFile{new(spilltest.File), w}.Write([]byte("rows"))
				return err
			},
		} {
			for range 4 {
				time.Sleep(hangLimit / 2)
				if err := errors.Join(work(), w.Hanging()); err != nil {
					t.Errorf("while the step %s: %v", name, err)
				}
			}
		}
		time.Sleep(hangLimit + 2*progressEvery)
		if w.Hanging() == nil {
			t.Error("a step without progress does not hang")
		}
		done()
		if err := w.Hanging(); err != nil {
			t.Errorf("after the step: %v", err)
		}
	})
}

func TestALongWriteHangsOnlyWhenItStopsReading(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &Worker{cfg: Config{Plan: new(plan.Plan)}}
		file := w.watchFile(&spilltest.File{Data: []byte("rows")})
		defer w.watchWrite("a write")()
		for offset := range int64(4) {
			time.Sleep(hangLimit / 2)
			_, err := file.ReadAt(make([]byte, 1), offset)
			if err := errors.Join(err, w.Hanging()); err != nil {
				t.Error(err)
			}
		}
		time.Sleep(hangLimit + 2*progressEvery)
		if w.Hanging() == nil {
			t.Error("a write without progress does not hang")
		}
	})
}

// The master would stop on the space's permanent error, and so would each of its successors.
func TestAFailingTemporaryFileCountsAgainstItsWorker(t *testing.T) {
	broken := func() (spill.File, error) { return nil, errors.New("input/output error") }
	pool := spill.NewPool(spill.Limits{Budget: 1, Ceiling: 1}, 1, broken)
	space := pool.NewSpace()
	space.NewBlocks().Append([]byte("rows"))
	if err := new(tenure).ownFailure(space.Err()); batch.KindOf(err) != batch.Transient || !isOfDisk(err) {
		t.Errorf("the tenure ends with %v", err)
	}
	account := pool.NewSpace().Account()
	refusal := account.Pin(100, &spill.Content{Op: "collect", What: "a list"})
	if err := new(tenure).ownFailure(refusal); refusal == nil || err != nil {
		t.Errorf("after the refusal %v, the tenure ends with %v", refusal, err)
	}
}

// A slot also uses temporary files while it journals, delivers, applies or restores a batch.
func TestATemporaryFileThatFailsOutsideAStepDoesNotStopTheWorker(t *testing.T) {
	file := new(spilltest.File)
	space := spill.NewPool(spill.Limits{Budget: 1}, 1, func() (spill.File, error) { return file, nil }).NewSpace()
	defer space.Close()
	output := space.NewBlocks()
	output.Append([]byte("rows"))
	file.Data[0]++

	slot := newTenure(new(owner), 1, nil)
	slot.start(
		func() error { return slot.keepDelivering(t.Context(), new(deliver.Slot), new(share.Share), 1, output) },
		func() { t.Error("damaged output counts as delivered") },
	)
	slot.tasks.Wait()
	if err := slot.events[0](); batch.KindOf(err) != batch.Transient || !isOfDisk(err) {
		t.Errorf("the tenure ends with %v", err)
	}
}
