package updaters

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink/sinktest"
)

// handling returns an updater with handlers for some of the clocks "event" and "batch". It gives one key a timer on each
// clock of pending, which is not due before a drain.
func handling(handled, pending string, out *sinktest.Memory, opts ...engine.PipelineOption) *engine.Pipeline {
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
	_, results := engine.UpdateByKey(numbers(p, 1), "x", func(k *keyed, n int64) error {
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

func TestAnEditOfTheHandlersStatesWhatHappensToPendingTimers(t *testing.T) {
	const (
		both    = "event and batch"
		toEvent = "each of state x and sink out may get wrong results, because the timers that state x has set " +
			"in batch time would follow event time"
		toBatch = "the timers that state x has set in event time would follow batch time"
	)
	for _, c := range []struct{ was, is, pending, loss string }{
		{"batch", both, "batch", toEvent},
		{"batch", "event", "batch", toEvent},
		{"event", "batch", "event", toBatch},
		{both, "batch", "event", toBatch},
		{both, "batch", "batch", "those in batch time would be cancelled"},
		{both, "event", "batch", "sink out may miss the results of any timers of batch time in state x"},
		{"event", "", "event", "sink out may miss the results of any timers in state x"},
		{"batch", "", "batch", "sink out may miss the results of any timers in state x"},
		{"batch", both, "", ""},
		{both, "batch", "", ""},
		{"event", both, "event", ""},
		{both, "event", "event", ""},
		{"", both, "", ""},
		{"", "batch", "", ""},
	} {
		t.Run(fmt.Sprintf("%q to %q with %q", c.was, c.is, c.pending), func(t *testing.T) {
			dir := t.TempDir()
			out := new(sinktest.Memory)
			run(t, handling(c.was, c.pending, out), dir, false)
			edited := handling(c.is, "", out, accepting("edit"))
			if c.loss != "" {
				expectError(t, startError(t, edited, dir), c.loss)
				allowed := engine.Migration{Name: "edit", Accept: true, AcceptLoss: []string{"x", "out"}}
				run(t, handling(c.is, "", out, engine.WithMigration(allowed)), dir, false)
				return
			}
			expect(t, "open after a drain", run(t, edited, dir, true), nil)
			expect(t, "the timers that have fired", strings.Trim(strings.Join(linesIn(t, out), " "), `"`), c.pending)
		})
	}
}
