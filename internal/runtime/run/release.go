package run

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/sink"
)

// releaseGrace bounds the time in which a run that stops delivers the output of its paced sinks. It
// fits into the time that the other steps of a graceful stop leave before the daemon is forced to exit.
const releaseGrace = 8 * time.Second

// reloadGrace bounds the time in which a reload delivers the output of the paced sinks that it alters.
const reloadGrace = time.Minute

func everySink(string) bool { return true }

// deliverWaiting delivers the output that waits for paced sinks, once batches have ended. A bounded run that has caught
// up keeps trying until it is asked to stop, and also maintains the destinations. Any other run tries once, and leaves the
// rest to the next.
func (t *term) deliverWaiting(leased context.Context, x *exec.Executor, caughtUp bool) error {
	if caughtUp {
		r := t.retrier
		r.draining = t.s.shutdown.requested.c
		if ok, err := r.do(leased, "writing the last rows of a sink", outageRetryMax, x.FinishSinks); ok || err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(leased, releaseGrace)
	defer cancel()
	switch err := x.DeliverWaiting(ctx, everySink); {
	case err == nil || leased.Err() != nil:
		return nil
	case batch.KindOf(err) == batch.Permanent:
		return err
	default:
		return fmt.Errorf("%w: %w", sink.ErrUnfinished, err)
	}
}

// deliverBeforeChange tries to deliver the output of the selected sinks, because another version of the pipeline refuses
// to alter a sink whose rows wait. It ends early if the run stops.
func (t *term) deliverBeforeChange(ctx context.Context, x *exec.Executor, selects func(sink string) bool, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	stopping, stopWatching := retrier{draining: t.s.shutdown.draining.c}.interruptible(ctx)
	defer stopWatching()
	err := x.DeliverWaiting(stopping, selects)
	if err != nil {
		t.s.log.Warn("a sink could not write its rows before the change, so they keep waiting in the store", "error", err)
	}
	return err
}
