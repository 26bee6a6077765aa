package run

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator"
	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// errStoreClosing is why a fill ends when its store is closed or reopened.
var errStoreClosing = errors.New("the store is being closed")

// reloadWork is the migration of one reload. The goroutine that calls Apply runs the fill, and the term's goroutine
// runs the switch. Any code that closes the store must call stop first.
type reloadWork struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	// copying cancels the current attempt to fill. It is set only if that attempt copies tables, which requires batches
	// to run.
	copying atomic.Pointer[context.CancelCauseFunc]

	isFilling atomic.Bool
	copies    atomic.Pointer[[]migrate.Copy] // those of the current attempt to fill, or nil

	mu     sync.Mutex // held while the migration works
	reload migrate.Reload
}

// stop ends the work, and waits until it no longer uses the store. It does nothing for nil.
func (w *reloadWork) stop() {
	if w == nil {
		return
	}
	w.cancel(errStoreClosing)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.reload.Close()
}

// fill computes the new rows while batches run. If the term has no open executor, it leaves the whole fill to the
// switch.
func (w *reloadWork) fill(s *Supervisor) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	x := s.health.get().term.get().exec
	if x == nil && w.reload.Healing != nil { // batches must never wait for a whole try
		return reconcile.ErrStoreClosed
	}
	if x == nil {
		return nil
	}
	s.store.filling.Store(w)
	w.isFilling.Store(true)
	defer w.isFilling.Store(false)
	if w.reload.DB, err = s.store.current(); err != nil {
		return err
	}
	for {
		ctx, cancel := context.WithCancelCause(w.ctx) // the copies use it until the reload ends
		err = w.reload.Fill(ctx, runningBatches{s: s, x: x, work: w, cancel: cancel})
		w.copying.Store(nil)
		if !errors.Is(context.Cause(ctx), errBatchesDropped) {
			return w.explain(err)
		}
		w.reload.Close()
	}
}

// isStalled reports whether a copy waits for a transaction in its database before it can begin.
func (w *reloadWork) isStalled() bool {
	copies := w.copies.Load()
	return copies != nil && slices.ContainsFunc(*copies, func(c migrate.Copy) bool { return c.Status().Blocked != "" })
}

// stopCopying interrupts a fill that copies tables, which then starts again without copying. w may be nil.
func (w *reloadWork) stopCopying() {
	if w == nil {
		return
	}
	if cancel := w.copying.Load(); cancel != nil {
		(*cancel)(errBatchesDropped)
	}
}

// switchStore changes the store while the batches wait. Cancelling either ctx or w.ctx interrupts it.
func (w *reloadWork) switchStore(ctx context.Context, db *pebblestate.DB) (migrate.Result, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer context.AfterFunc(ctx, func() { w.cancel(errStoreClosing) })()
	if err := w.ctx.Err(); err != nil {
		return migrate.Result{}, w.explain(err)
	}
	w.reload.DB = db
	result, err := w.reload.Switch(w.ctx)
	return result, w.explain(err)
}

// explain replaces an error by the reason why the work was interrupted, if it was.
func (w *reloadWork) explain(err error) error {
	switch cause := context.Cause(w.ctx); {
	case err == nil || cause == nil:
		return err
	case errors.Is(cause, errStoreClosing):
		return batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload", reconcile.ErrStoreClosed, "reload it when it runs again")
	default:
		return cause
	}
}

// runningBatches implements migrate.Batches.
type runningBatches struct {
	s      *Supervisor
	x      *exec.Executor
	work   *reloadWork
	cancel context.CancelCauseFunc // cancels the fill
}

func (b runningBatches) Block(blocked bool) {
	b.s.reloads.slowing.Store(blocked)
	b.x.Wake()
}

func (b runningBatches) HoldSinks(names []string) func() { return b.x.HoldForRehearsal(names) }

func (b runningBatches) Age() time.Duration {
	if flights := b.inFlight(); len(flights) > 0 {
		return time.Since(flights[0].Time)
	}
	return 0
}

func (b runningBatches) Computes() bool {
	flights := b.inFlight()
	return len(flights) > 0 && flights[0].Phase == coordinator.PhaseProcessing
}

func (b runningBatches) inFlight() []coordinator.Flight {
	r := b.s.health.get().term.get().runner
	if r == nil {
		return nil
	}
	return r.Stats().InFlight
}

func (b runningBatches) Copy(ctx context.Context, p *plan.Plan, outdated []string) (copies []migrate.Copy, _ error) {
	b.work.copying.Store(&b.cancel) // before the check below, so that no drop is missed
	defer func() {
		b.work.copies.Store(new(copies))
		if len(copies) == 0 {
			b.work.copying.Store(nil)
		}
	}()
	if b.s.paused.Load() || b.s.reloads.dropped.Load() == b.x { // the batches would never reach the position of a copy
		return nil, nil
	}
	for _, sources := range p.ReceivedByServer() {
		for _, in := range b.x.Inboxes() {
			if in.Name() != sources[0].Server.Name() {
				continue
			}
			staged, err := in.Stage(ctx, sources, outdated)
			if err != nil {
				return copies, err
			}
			if staged != nil {
				copies = append(copies, staged)
			}
		}
	}
	return copies, nil
}
