package run

import (
	"context"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/fabric"
	"github.com/tridentd/tridentd/internal/runtime/exec"
)

const (
	handOverPoll = 50 * time.Millisecond
	// handOverLimit bounds how long a master waits for unrecorded batches and for the output of slots and paced sinks
	// before it yields. They may be stuck for a reason that the next version fixes.
	handOverLimit = time.Minute
)

// leaving reports whether a cluster is changing to another version of the pipeline, so that this one must not begin
// batches. m is nil outside a cluster.
func (m *membership) leaving() bool { return m != nil && m.Standing() != fabric.Running }

// superseded reports whether a cluster runs another version of the pipeline.
func (m *membership) superseded() bool { return m.leaving() && m.Standing() != fabric.Leaving }

// awaitsMigration reports whether the worker's version has taken over, but its master has not migrated the store yet.
// The worker is not ready meanwhile, so that a rollout keeps the old workers, which resume if the migration fails.
func (m *membership) awaitsMigration(c condition) bool {
	return m != nil && c.role == Standby && c.unmigrated && m.Standing() == fabric.Running
}

// handOver yields to the next version of the pipeline whenever there is one, until the term has finished. It does not
// yield during a pause, which would end with the term.
func (t *term) handOver(ctx context.Context) {
	s, m := t.s, t.s.member
	for {
		if m.Standing() == fabric.Leaving {
			s.log.Info("another version of the pipeline has enough workers, and takes over after the batches in flight")
		}
		for began := time.Now(); m.Standing() == fabric.Leaving; {
			if s.paused.Load() {
				began = time.Now()
			} else if t.mayYield(ctx, began.Add(handOverLimit)) && !s.paused.Load() { // the call may have taken long
				m.Yield()
			}
			if !expires(handOverPoll, t.finished) {
				return
			}
		}
		if x := t.get().exec; x != nil {
			x.Wake() // the other version may have lost workers
		}
		select {
		case <-m.Regrouped():
		case <-t.finished:
			return
		}
	}
}

// mayYield reports whether another version could continue from here. Only this one can finish a batch that it has
// recorded. After the deadline, other batches in flight are dropped, and undelivered output is left to the next
// version's slots. That version refuses to start if it would lose the output.
func (t *term) mayYield(ctx context.Context, deadline time.Time) bool {
	st := t.get()
	quiet := st.runner != nil && len(st.runner.Stats().InFlight) == 0
	db, err := t.s.store.current()
	if err != nil {
		if quiet && st.settle != nil {
			_ = st.settle() // an earlier call may have failed to reopen the store; it logs its error
		}
		return false
	}
	if head, err := db.Store().Load(ctx); err != nil || len(head.Recorded) > 0 {
		return false
	}
	if quiet && t.s.cfg.Plan.SlotSinks() != nil {
		quiet = st.settle != nil && st.settle() == nil
	}
	if !quiet {
		return time.Now().After(deadline)
	}
	err = t.deliverBeforeChange(ctx, st.exec, everySink, max(time.Until(deadline), releaseGrace))
	if err == nil || batch.KindOf(err) == batch.Permanent { // the next version may correct the cause
		return true
	}
	expires(time.Second, t.finished) // as a backoff
	return time.Now().After(deadline)
}

// allowSettling lets handOver settle the sinks that the slots deliver, until stop is called.
func (t *term) allowSettling(ctx context.Context, x *exec.Executor) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	master := t.master
	var settling sync.Mutex
	t.update(func(st *termState) {
		st.settle = func() error {
			settling.Lock()
			defer settling.Unlock()
			if err := ctx.Err(); err != nil {
				return err
			}
			limited, cancel := context.WithTimeout(ctx, settleGrace)
			defer cancel()
			err := exec.Settle(limited, x, false, master.AwaitDelivery)
			if err != nil && ctx.Err() == nil {
				t.s.log.Warn("the next version waits for the slots to deliver their output", "error", err)
				<-limited.Done() // as a backoff
			}
			return err
		}
	})
	return func() {
		cancel()
		settling.Lock() // waits for a call in progress
		defer settling.Unlock()
		t.update(func(st *termState) { st.settle = nil })
	}
}
