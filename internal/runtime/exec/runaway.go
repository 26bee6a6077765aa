package exec

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// A batch in which a view exceeds its limits (see package runaway) is dropped before it is recorded, and planned again
// without that view's operator. All later batches of the executor skip the operator too. Only a migration ends the
// suspension, and a new executor runs after it.

// newGuard returns the guard that detects runaway views, or nil if the executor never suspends one. Replays follow the
// ledger instead, and a bounded run must leave all its views complete.
func (e *env) newGuard() *runaway.Guard {
	if !e.plan.ViewTimeouts.IsSet() || !e.cfg.Delivery.Deliver || e.cfg.Bounded || e.remote != nil {
		return nil
	}
	return &runaway.Guard{Plan: e.plan, FreeBytes: func() int64 { return pebblestate.FreeBytes(e.db()) }}
}

// watchViews cancels a batch in which a view runs away, until stop is called.
func (x *Executor) watchViews(f *flight) (stop func()) {
	if x.guard == nil || f.fixed {
		return func() {}
	}
	return x.guard.Watch(func() []*monitor.Work { return []*monitor.Work{f.work} })
}

// suspendCulprit reports whether the next attempt at a failed batch skips the operator that has caused the failure.
func (x *Executor) suspendCulprit(f *flight, failure error) bool {
	if x.guard == nil || f.fixed {
		return false
	}
	culprit := x.guard.Culprit(failure)
	if culprit == nil {
		return false
	}
	x.planner.suspend(culprit.Suspension)
	x.log.Error("a view is suspended, because it would hold up the others",
		"suspended", culprit.Subject(), "cause", culprit.Error(), "txid", uint64(f.job.Txid), "remedy", runaway.Remedy)
	return true
}

// suspend makes all batches that are planned from now on skip some operators.
func (p *planner) suspend(more ...txstate.Suspension) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.suspended.Store(p.suspended.Load().With(p.plan, more...))
}

// skippedBy returns the operators that a recorded batch has skipped.
func (p *planner) skippedBy(e *txstate.Entry) *runaway.Set {
	if head, _ := p.line.state(); slices.Equal(head.Suspended.Causes(), e.Suspensions) {
		return head.Suspended
	}
	return runaway.NewSet(p.plan, e.Suspensions...)
}

// holdFor returns the cause for which a sink after a suspended operator is held.
func holdFor(e *runaway.Error) lifecycle.Cause {
	return lifecycle.Cause{Kind: lifecycle.ViewSuspended, Detail: e.Error()}
}

// Suspended returns the operators that are suspended as of the last commit.
func (x *Executor) Suspended() *runaway.Set {
	head, _ := x.line.state()
	return head.Suspended
}

// SuspendedView returns the error with which a bounded run ends if an earlier run has left a view suspended.
func (x *Executor) SuspendedView() error {
	all := x.Suspended().Errors()
	if len(all) == 0 {
		return nil
	}
	return x.located(batch.NewError(batch.Permanent, batch.CodeSuspended, "", errors.New(all[0].Sentence()),
		"correct the rows or the query, and run the pipeline continuously until it has filled the view again"), 0)
}
