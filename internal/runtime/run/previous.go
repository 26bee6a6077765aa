package run

import (
	"context"
	"errors"
	"sync/atomic"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/migrate"
	"github.com/tridentd/tridentd/pebblestate"
)

// If the pipeline's file needs a fill, a term first runs the version that the store has, and then reloads its own
// version. This keeps the stored views advancing during a start or a takeover. The process is not ready until its own
// version runs.

// startingReload is the reload from the stored version to the process's own version.
type startingReload struct {
	own, previous *plan.Plan
	cancel        context.CancelCauseFunc

	rivals    atomic.Int32                       // the reloads of other versions that are under way
	interrupt atomic.Pointer[context.CancelFunc] // ends the current attempt; nil before the first
	failure   atomic.Pointer[error]              // set if the reload has been given up
}

var errReplaced = errors.New("another version of the file has been reloaded")

// giveWayTo interrupts the starting reload in favour of a reload to p, unless p is the same version. After resume is
// called, the starting reload begins again if p was refused. r may be nil.
func (r *startingReload) giveWayTo(p *plan.Plan) (resume func()) {
	if r == nil || p.Following.Views == nil && p.Sum() == r.own.AsWritten().Sum() {
		return func() {}
	}
	r.rivals.Add(1)
	if interrupt := r.interrupt.Load(); interrupt != nil {
		(*interrupt)()
	}
	return func() { r.rivals.Add(-1) }
}

// hasSwitched reports whether any reload has replaced the previous version.
func (r *startingReload) hasSwitched(s *Supervisor) bool { return !r.isPrevious(PlanOf(s)) }

// isPrevious reports whether p is the previous version, with any adopted types.
func (r *startingReload) isPrevious(p *plan.Plan) bool {
	return p.AsWritten() == r.previous.AsWritten()
}

// previousVersion returns the stored version that the term should run first, or nil if the term should begin with its
// own version.
func (t *term) previousVersion(ctx context.Context, db *pebblestate.DB) *plan.Plan {
	s := t.s
	if s.cfg.UntilCaughtUp {
		return nil
	}
	previous, err := migrate.Previous(ctx, s.cfg.Plan, db, s.cfg.Standby)
	if err != nil {
		s.log.Info("no batch runs until the store has been changed", "reason", err)
	}
	return previous
}

// prepareAndRun prepares the store, and then runs batches until the term ends.
func (t *term) prepareAndRun(ctx, leased context.Context) error {
	s := t.s
	previous, ok, err := t.prepare(leased, true)
	if !ok {
		return err
	}
	if t.onlyRecorded {
		if ok, err := t.commitRecorded(ctx, leased); !ok {
			return err
		}
	}
	if previous != nil {
		switched, err := t.runFromPrevious(ctx, leased, previous)
		if switched || t.isEnding(leased) {
			return err
		}
		// The previous version has failed. The new version may fix the cause, so migrate without running batches.
		s.log.Warn("the previous version cannot continue, so no batch runs until the store has been changed", "error", err)
		t.forgetRunner()
		if _, ok, err := t.prepare(leased, false); !ok {
			return err
		}
	}
	defer t.serveAdoptions(leased)()
	return t.connectAndReload(ctx, leased)
}

// commitRecorded commits the recorded batches, and then prepares the store again: see definition.HealAfterRecorded. It
// returns false if the term ends.
func (t *term) commitRecorded(ctx, leased context.Context) (ok bool, _ error) {
	if err := t.connectAndReload(ctx, leased); err != nil || t.isEnding(leased) {
		return false, err
	}
	t.forgetRunner()
	_, ok, err := t.prepare(leased, false)
	return ok, err
}

// forgetRunner lets a term whose runner has stopped prepare the store again.
func (t *term) forgetRunner() {
	t.update(func(st *termState) {
		st.exec = nil
		st.runner = nil
		st.gates = nil
		st.reloading = false
	})
	t.s.health.update(func(c *condition) {
		c.closing = failure{}
		c.tentative = false
	})
	t.retrier.reloading = nil
}

// runFromPrevious is like connectAndReload, but begins with the previous version. It reports whether a reload has
// replaced that version. If none has, it restores the run's own plan before it returns.
func (t *term) runFromPrevious(ctx, leased context.Context, previous *plan.Plan) (switched bool, _ error) {
	s := t.s
	filling, cancel := context.WithCancelCause(leased)
	r := &startingReload{own: PlanOf(s), previous: previous, cancel: cancel}
	s.reloads.starting.Store(r)
	s.use(s.newVersion(previous))
	s.health.update(func(c *condition) { c.tentative = true })
	s.log.Info("applying the automatic migration; the previous version runs meanwhile")
	s.showMigration(automaticMigration, "opening the previous version")

	over, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		t.reloadOwn(filling, r, over)
	}()
	stopAdopting := t.serveAdoptions(leased)
	err := t.connectAndReload(ctx, leased)
	stopAdopting()
	cancel(errStoreClosing)
	close(over)
	<-done
	s.reloads.starting.Store(nil)
	if r.hasSwitched(s) {
		return true, err
	}
	s.use(s.newVersion(r.own))
	return false, err
}

// reloadOwn carries out a startingReload. Like any migration at a start, it is retried.
// over is closed when the term takes no more requests.
func (t *term) reloadOwn(ctx context.Context, r *startingReload, over <-chan struct{}) {
	s := t.s
	defer s.health.update(func(c *condition) { c.migrating = "" })
	defer logMigration(s.health, s.log)()
	for t.get().exec == nil && s.health.get().retrying.err == nil {
		if !expires(stalledPoll, ctx.Done()) {
			return
		}
	}
	var result Reloaded
	ok, err := s.retrier(t.abandoned).do(ctx, automaticMigration, outageRetryMax, func(ctx context.Context) (err error) {
		result, err = r.outlastRivals(ctx, s, over)
		if err != nil && ctx.Err() != nil {
			return ctx.Err() // whatever has interrupted it reports that
		}
		return err
	})
	if err != nil && ctx.Err() == nil {
		r.failure.Store(&err)
		t.failMigration(ctx, err)
	}
	if !ok {
		return
	}
	for _, change := range result.Changes {
		s.log.Info(change)
	}
	s.log.Info(automaticMigration+" is applied", "txid", uint64(result.Txid))
}

// failMigration handles a permanent failure of the starting reload. Normally it ends the term. If the process was
// started as a standby, every other standby would fail in turn, and no version would be left running. In that case the
// previous version continues, and the process stays unready until ctx ends.
func (t *term) failMigration(ctx context.Context, err error) {
	s := t.s
	if !s.cfg.Standby {
		t.abandon(err)
		return
	}
	const failed = automaticMigration + " has failed, and the previous version continues"
	err = s.cfg.Plan.Speller().Error(err)
	s.log.Error(failed, "error", err, "remedy", "roll out a corrected file, or roll back")
	s.health.update(func(c *condition) { c.migrating = failed + ": " + err.Error() })
	<-ctx.Done()
}

// outlastRivals attempts the reload, and starts again each time that giveWayTo interrupts it.
func (r *startingReload) outlastRivals(ctx context.Context, s *Supervisor, over <-chan struct{}) (Reloaded, error) {
	for {
		current, interrupt := context.WithCancel(ctx)
		r.interrupt.Store(&interrupt)
		result, err := r.attempt(current, s, over)
		gaveWay := current.Err() != nil && ctx.Err() == nil
		interrupt()
		if err == nil || !gaveWay {
			return result, err
		}
	}
}

func (r *startingReload) attempt(ctx context.Context, s *Supervisor, over <-chan struct{}) (Reloaded, error) {
	defer s.reloads.healing.yield()()
	// The holder of the turn may wait for a term that has stopped taking requests.
	for r.rivals.Load() > 0 || !s.reloads.turn.TryLock() {
		if !expires(stalledPoll, ctx.Done()) {
			return Reloaded{}, ctx.Err()
		}
	}
	defer s.reloads.turn.Unlock()
	if r.hasSwitched(s) {
		r.cancel(errReplaced)
		return Reloaded{}, ctx.Err()
	}
	own, err := withAdoptedTypes(ctx, s, s.cfg.Plan)
	if err != nil {
		return Reloaded{}, err
	}
	result, err := reloadInTurn(ctx, s, own, func(text string) { s.showMigration(automaticMigration, text) }, over)
	if errors.Is(err, errInterrupted) { // the store has been reopened
		err = batch.NewError(batch.Transient, batch.CodeUnavailable, "migrate", errInterrupted, "")
	}
	return result, err
}
