package updaters

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/txstate"
)

// Only the first run has input. The others are at their end offsets from the start.
func TestABoundedRunFiresOverdueTimers(t *testing.T) {
	for name, opts := range map[string][]engine.PipelineOption{"alone": nil, "cluster": inCluster(t)} {
		t.Run(name, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			dir := t.TempDir()
			var pending time.Time
			for i, drain := range []bool{false, false, true} {
				time.Sleep(time.Until(pending))
				p := engine.New("test", opts...)
				tickInBatchTime(p, 5*time.Millisecond)
				h := must(engine.Start(ctx, p, engine.Options{DataDir: dir, UntilCaughtUp: true, Drain: drain}))
				must(0, h.Wait())
				must(0, ctx.Err())
				next := h.Status().Open[0].Until
				if !next.After(pending) {
					t.Errorf("run %d has not fired the timer at %s", i, pending)
				}
				pending = next
			}
		})
	}
}

// onCommit is an engine.Observer.
type onCommit func(*txstate.Entry)

func (onCommit) Resumed(batch.Txid)              {}
func (onCommit) Begun(batch.Txid, batch.Attempt) {}
func (onCommit) Failed(error)                    {}
func (f onCommit) Committed(e *txstate.Entry)    { f(e) }

func TestCloseTimersShareBatches(t *testing.T) {
	for _, interval := range []time.Duration{0, 200 * time.Millisecond} {
		t.Run(fmt.Sprint("interval ", interval), func(t *testing.T) {
			const batches = 3
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			var pauses []time.Duration
			var last time.Time
			observer := onCommit(func(e *txstate.Entry) {
				if e.Counts.Read == 0 {
					pauses = append(pauses, e.Time.Sub(last))
				}
				last = e.Time
				if len(pauses) == batches {
					cancel()
				}
			})
			p := engine.New("test", engine.WithBatching(engine.Batching{Interval: interval}))
			tickInBatchTime(p, time.Millisecond)
			err := engine.Run(ctx, p, engine.Options{DataDir: t.TempDir(), Observer: observer})
			if len(pauses) < batches {
				t.Fatal(pauses, err)
			}
			least := max(interval-time.Millisecond, 100*time.Millisecond) // timestamps are truncated
			for _, pause := range pauses {
				if pause < least {
					t.Errorf("a batch without input began %s after the previous one", pause)
				}
			}
		})
	}
}
