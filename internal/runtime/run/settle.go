package run

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/internal/runtime/deliver"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/sink"
)

// settleGrace bounds the time that a stopping master waits for the slots to deliver committed output.
const settleGrace = 10 * time.Second

// settle ends a master's term: it waits until the slots have delivered all committed output, and notes that in the
// sinks. A bounded run that has caught up waits until it is asked to stop. Any other run waits at most settleGrace, and
// leaves the rest to the next master.
func (t *term) settle(leased context.Context, x *exec.Executor, caughtUp bool) error {
	s := t.s
	if t.master == nil || s.cfg.Plan.SlotSinks() == nil {
		return nil
	}
	giveUp := newEvent()
	defer giveUp.fire()
	go func() {
		if caughtUp {
			select {
			case <-s.shutdown.requested.c:
			case <-giveUp.c:
			}
		}
		grace := settleGrace
		if s.member.failed() { // its slot will not deliver anything
			grace = CloseGrace
		}
		expires(grace, giveUp.c)
		giveUp.fire()
	}()
	r := t.retrier
	r.draining = giveUp.c
	ok, err := r.do(leased, "waiting for the slots to deliver their output", outageRetryMax, func(ctx context.Context) error {
		return exec.Settle(ctx, x, false, t.master.AwaitDelivery)
	})
	switch {
	case ok || leased.Err() != nil:
	case caughtUp && err != nil, errors.Is(err, deliver.ErrMissing):
		return err
	case caughtUp:
		return sink.ErrUnfinished
	default:
		s.log.Warn("the slots may not have delivered all committed output; the next master waits for them", "error", err)
	}
	return nil
}

// failed reports whether a slot of this worker has failed permanently.
func (m *membership) failed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.fatal != nil
}
