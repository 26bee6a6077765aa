package run

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"time"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/internal/runtime/monitor"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// host implements reconcile.Host for a term.
type host struct {
	s    *Supervisor
	over chan struct{} // closed when the term switches no more
}

// serveChanges runs the controller until stop is called. start may be nil.
func (t *term) serveChanges(ctx context.Context, start *reconcile.Start) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	h := host{s: t.s, over: make(chan struct{})}
	options := reconcile.Options{Start: start, Bounded: t.s.cfg.UntilCaughtUp}
	var serving sync.WaitGroup
	serving.Go(func() { t.s.changes.Serve(ctx, h, options) })
	return func() {
		cancel()
		close(h.over)
		serving.Wait()
		t.s.showOutlook()
	}
}

func (h host) Running() reconcile.Running { return h.s.running() }

func (s *Supervisor) running() reconcile.Running {
	c := s.health.get()
	r := reconcile.Running{Plan: s.Plan(), Exec: c.term.get().exec, Paused: s.paused.Load()}
	r.Opening = r.Exec == nil && c.retrying.err == nil
	slow := s.slowBatch()
	r.Slow = slow != nil && slow.hasCulprit()
	for _, view := range s.failedViews.get() {
		r.FailedViews = append(r.FailedViews, view.Name)
	}
	switch w := s.store.filling.Load(); {
	case w == nil || !w.isFilling.Load():
	case w.isStalled():
		r.Phase = lifecycle.Stalled
	default:
		r.Phase = lifecycle.Filling
	}
	return r
}

func (h host) Apply(ctx context.Context, step reconcile.Step) (reconcile.Result, error) {
	s := h.s
	if step.Healing == nil {
		defer s.dropSlowBatches(ctx, step.Plan)()
	}
	report := func(text string) {
		s.log.Debug("reloading", "step", text)
		if step.Progress != nil {
			step.Progress(text)
		}
	}
	w := new(reloadWork)
	w.ctx, w.cancel = context.WithCancelCause(monitor.With(ctx, &s.monitor))
	w.reload.Healing = step.Healing
	w.reload.Run = migrate.Run{
		Plan: step.Plan, Dir: s.cfg.Dir, MemoryLimit: s.cfg.Memory.Limit, Logger: s.log, Progress: report,
		Reconnected: reconnectedSinks(s.Plan(), step.Plan), TakesOver: s.cfg.Standby,
	}
	defer s.store.filling.Store(nil)
	defer w.stop()
	if step.Plan.Following.Written != nil && step.Healing == nil { // the file alone has been checked before
		check := func(db *pebblestate.DB) (any, error) { return nil, w.reload.Check(ctx, db) }
		if _, err := read(s.store, check); err != nil {
			return reconcile.Result{}, err
		}
	}
	for {
		if err := w.fill(s); err != nil {
			return reconcile.Result{}, err
		}
		result, err := requestSwitch(s, w, h.over)
		if err == nil {
			releasePrevious(step.Plan)
		}
		if !errors.Is(err, migrate.ErrFillAgain) {
			return result, err
		}
	}
}

// releasePrevious returns the memory of the version before a large plan to the system, once its readers are likely to
// have ended. Go has sized the heap for both versions, and in a quiet pipeline takes minutes to shrink it.
func releasePrevious(p *plan.Plan) {
	const manyExchanges, readersEnd = 750, 3 * time.Second
	if len(p.Exchanges) >= manyExchanges {
		time.AfterFunc(readersEnd, debug.FreeOSMemory)
	}
}

func (h host) WithStoredTypes(ctx context.Context, p *plan.Plan) (*plan.Plan, error) {
	if p.Following.Retype == nil {
		return p, nil
	}
	return read(h.s.store, func(db *pebblestate.DB) (*plan.Plan, error) { return definition.TypesOn(ctx, db, p) })
}

func (h host) CatchUp(ctx context.Context) error { return h.s.AwaitSources(ctx) }

func (h host) ShowOutlook() { h.s.showOutlook() }
