package updaters

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/sink/sinktest"
	"github.com/tridentd/tridentd/window"
)

// handling returns an updater with handlers for some of the clocks "event" and "batch". It gives one key a timer on each
// clock of pending, which is not due before a drain. kind is one of the constants below.
func handling(kind, handled, pending string, out *sinktest.Memory, opts ...engine.PipelineOption) *engine.Pipeline {
	type keyed = engine.Keyed[int64, int64, string]
	emitting := func(clock string) func(*keyed, time.Time) error {
		return func(k *keyed, _ time.Time) error {
			k.Emit(clock)
			return nil
		}
	}
	var handlers []engine.TimerHandler[int64, int64, string]
	if strings.Contains(handled, "event") {
		handlers = append(handlers, engine.OnTimer(emitting("event")))
	}
	if strings.Contains(handled, "batch") {
		handlers = append(handlers, engine.OnTimerByBatch(emitting("batch")))
	}
	p := engine.New("test", opts...)
	declare := engine.UpdateByKey[int64, int64, int64, string]
	in := numbersAt(p, 3, func(n int64) time.Time { return origin.Add(time.Duration(n) * time.Second) })
	key := func(int64) int64 { return 0 }
	g := engine.GroupBy(in, key)
	switch kind {
	case inTimeOrder:
		declare = engine.UpdateInTimeOrder
	case inWindows:
		g = engine.GroupByWindow(in, window.Tumbling(time.Hour), key, "")
	case inBatchWindows:
		g = engine.GroupByWindow(in, window.Tumbling(1e6*time.Hour).ByBatchTime(), key, "")
	}
	_, results := declare(g, "x", func(k *keyed, n int64) error {
		k.Set(n)
		if strings.Contains(pending, "event") {
			k.SetTimer(origin.Add(time.Minute))
		}
		if strings.Contains(pending, "batch") {
			k.SetTimerByBatch(k.BatchTime().Add(time.Hour))
		}
		return nil
	}, handlers...)
	engine.To(results, "out", target[string]{out})
	return p
}

// These are the kinds of updater. All but the first follow a clock even without a handler.
const (
	byKey          = "by key"
	inTimeOrder    = "in time order"
	inWindows      = "in windows"
	inBatchWindows = "in windows of batch time"
)

func TestAnEditOfTheHandlersStatesWhatHappensToPendingTimers(t *testing.T) {
	const (
		both    = "event and batch"
		toEvent = "each of state x and sink out may get wrong results, because the timers that state x has set " +
			"in batch time would follow event time"
		toBatch   = "the timers that state x has set in event time would follow batch time"
		unhandled = "each of state x and sink out may get wrong results, because the timers that state x has set " +
			"in event time would never fire"
	)
	for _, c := range []struct{ kind, was, is, pending, loss string }{
		{byKey, "batch", both, "batch", toEvent},
		{byKey, "batch", "event", "batch", toEvent},
		{byKey, "event", "batch", "event", toBatch},
		{byKey, both, "batch", "event", toBatch},
		{byKey, both, "batch", "batch", "those in batch time would be cancelled"},
		{byKey, both, "event", "batch", "sink out may miss the results of any timers of batch time in state x"},
		{byKey, "event", "", "event", "sink out may miss the results of any timers in state x"},
		{byKey, "batch", "", "batch", "sink out may miss the results of any timers in state x"},
		{byKey, "batch", both, "", ""},
		{byKey, both, "batch", "", ""},
		{byKey, "event", both, "event", ""},
		{byKey, both, "event", "event", ""},
		{byKey, "", both, "", ""},
		{byKey, "", "batch", "", ""},
		{inTimeOrder, "event", "", "event", unhandled},
		{inTimeOrder, "", "event", "", ""},
		{inTimeOrder, "", "", "", ""},
		{inWindows, "event", "", "event", unhandled},
		{inWindows, "event", "batch", "event", unhandled},
		{inWindows, both, "batch", "event", unhandled},
		{inWindows, "batch", "", "batch", "may miss the results of any timers of batch time in state x"},
		{inWindows, "batch", both, "", ""},
		{inWindows, "", both, "", ""},
		{inBatchWindows, "event", "", "event", "may miss the results of any timers in state x"},
		{inBatchWindows, "batch", "", "batch", "may miss the results of any timers in state x"},
		{inBatchWindows, both, "event", "batch", "may miss the results of any timers of batch time in state x"},
	} {
		t.Run(fmt.Sprintf("%s, %q to %q with %q", c.kind, c.was, c.is, c.pending), func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, handling(c.kind, c.was, c.pending, out), dir, false)
			edited := handling(c.kind, c.is, "", out, accepting("edit"))
			if c.loss != "" {
				expectError(t, startError(t, edited, dir), c.loss)
				allowed := engine.Migration{Name: "edit", Accept: true, AcceptLoss: []string{"x", "out"}}
				run(t, handling(c.kind, c.is, "", out, engine.WithMigration(allowed)), dir, false)
				return
			}
			expect(t, "open after a drain", run(t, edited, dir, true), nil)
			expect(t, "the timers that have fired", strings.Trim(strings.Join(linesIn(t, out), " "), `"`), c.pending)
		})
	}
}

func TestRemovingAHandlerAfterADrainLosesNothing(t *testing.T) {
	for _, kind := range []string{inTimeOrder, inWindows} {
		dir := t.TempDir()
		out := new(sinktest.Memory)
		run(t, handling(kind, "event", "event", out), dir, true)
		run(t, handling(kind, "", "", out, accepting("edit")), dir, true)
		expect(t, kind, linesIn(t, out), []string{`"event"`})
	}
}

// forgetHolders gives a store the definition of a release that did not record what waits.
func forgetHolders(t *testing.T, dir string) {
	t.Helper()
	db := must(pebblestate.Open(t.Context(), pebblestate.Options{Dir: filepath.Join(dir, "test"), Pipeline: "test"}))
	stored, _, err := db.Plan(t.Context())
	d := must(definition.Decode(stored.Definition))
	d.Holders = nil
	if err := errors.Join(err, db.SetPlan(t.Context(), definition.PlanFor(stored.Sum, d)), db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestAnEditOfTheHandlersInAReleasedStore(t *testing.T) {
	for _, c := range []struct{ kind, was, is, loss string }{
		{byKey, "event", "", "the timers that state x has set would never fire"},
		{byKey, "batch", "", "the timers that state x has set would never fire"},
		{byKey, "batch", "event", "in batch time would follow event time"},
		{inTimeOrder, "event", "", "in event time would never fire"},
		{byKey, "event", "event and batch", ""},
		{byKey, "", "event", ""},
		{inTimeOrder, "", "event", ""},
	} {
		t.Run(fmt.Sprintf("%s, %q to %q", c.kind, c.was, c.is), func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, handling(c.kind, c.was, c.was, out), dir, false)
			forgetHolders(t, dir)
			edited := handling(c.kind, c.is, "", out, accepting("edit"))
			if c.loss != "" {
				expectError(t, startError(t, edited, dir), c.loss)
				edited = handling(c.kind, c.is, "", out, engine.WithMigration(engine.Migration{
					Name: "edit", Accept: true, AcceptLoss: []string{"x", "out"},
				}))
			}
			run(t, edited, dir, false)
		})
	}
}
