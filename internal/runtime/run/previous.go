package run

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/change/migrate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/pebblestate"
)

// If the pipeline's file needs a fill, a term first runs the version that the store has, and then reloads its own
// version. This keeps the stored views advancing during a start or a takeover. The process is not ready until its own
// version runs.

// starting describes a term that runs the previous version.
type starting struct {
	own, previous *plan.Plan
	failure       atomic.Pointer[error] // set if own has been given up
}

// isPrevious reports whether p is the previous version, with any adopted types and any import. r may be nil.
func (r *starting) isPrevious(p *plan.Plan) bool {
	return r != nil && p.AsWritten() == r.previous.AsWritten()
}

// previousVersion returns the stored version that the term should run first, or nil if the term should begin with its
// own version.
func (t *term) previousVersion(ctx context.Context, db *pebblestate.DB, own *plan.Plan) *plan.Plan {
	s := t.s
	if s.cfg.UntilCaughtUp {
		return nil
	}
	previous, err := migrate.Previous(ctx, own, db, s.cfg.Standby)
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
	return t.connectAndReload(ctx, leased, nil)
}

// forgetRunner lets a term whose runner has stopped prepare the store again.
func (t *term) forgetRunner() {
	t.update(func(st *termState) {
		st.exec = nil
		st.runner = nil
		st.commitGates = nil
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
	s.starting.Store(&starting{own: s.Plan(), previous: previous})
	s.use(s.newVersion(previous))
	s.health.update(func(c *condition) { c.tentative = true })
	s.log.Info("applying the automatic migration; the previous version runs meanwhile")
	progress := func(text string) { s.showMigration(automaticMigration, text) }
	progress("opening the previous version")
	stopLogging := sync.OnceFunc(logMigration(s.health, s.log))
	defer stopLogging()
	defer s.health.update(func(c *condition) { c.migrating = "" })

	err := t.connectAndReload(ctx, leased, &reconcile.Start{
		File: s.cfg.Plan, Progress: progress,
		Retrying: func(err error) {
			s.observers.Failed(err)
			s.log.Error(automaticMigration+" failed; trying again", "error", err)
			progress("trying again after an error: " + s.cfg.Plan.Speller().Error(err).Error())
		},
		Done: func(result reconcile.Result, err error) {
			stopLogging()
			t.endMigration(result, err)
		},
	})
	r := s.starting.Swap(nil)
	if !r.isPrevious(s.Plan()) {
		return true, err
	}
	s.use(s.newVersion(r.own))
	return false, err
}

// endMigration takes the outcome of the change to the process's own version. A failure normally ends the term. If the
// process was started as a standby, every other standby would fail in turn, and no version would be left running. In
// that case the previous version continues, and the process stays unready.
func (t *term) endMigration(result reconcile.Result, err error) {
	s := t.s
	if err == nil {
		for _, change := range result.Changes {
			s.log.Info(change)
		}
		if result.Txid != 0 {
			s.log.Info(automaticMigration+" is applied", "txid", uint64(result.Txid))
		}
		s.starting.Store(nil)
		s.health.update(func(c *condition) { c.migrating = "" })
		return
	}
	s.starting.Load().failure.Store(new(err))
	if !s.cfg.Standby {
		t.abandon(err)
		return
	}
	const failed = automaticMigration + " has failed, and the previous version continues"
	s.observers.Failed(err)
	err = s.cfg.Plan.Speller().Error(err)
	s.log.Error(failed, "error", err, "remedy", "roll out a corrected file, or roll back")
	s.health.update(func(c *condition) { c.migrating = failed + ": " + err.Error() })
}
