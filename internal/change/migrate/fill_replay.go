package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/format/schemaid"
	"github.com/tridentd/tridentd/internal/runtime/calls"
	"github.com/tridentd/tridentd/internal/runtime/replay"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// addReplay adds the step that fills states from the recorded batches.
func (f *filling) addReplay(ctx context.Context, states []state.Schema) error {
	db, replay, err := f.newReplay(ctx)
	if err != nil {
		return err
	}
	f.steps = append(f.steps, replay)
	f.provide(db, states...)
	f.edits.Replayed = db
	return nil
}

// closerFunc is an io.Closer that cannot fail.
type closerFunc func()

func (c closerFunc) Close() error {
	c()
	return nil
}

// newReplay returns a step that reruns the ledger with the changed pipeline, and the store of its results.
func (f *filling) newReplay(ctx context.Context) (*pebblestate.DB, step, error) {
	db, err := f.stage(ctx)
	if err != nil {
		return nil, nil, err
	}
	skipped, err := f.unreplayed(ctx)
	if err != nil {
		return nil, nil, err
	}
	scope := f.replayScope()
	skipped = append(skipped, scope.unreadSources(f.Plan)...)
	o := replay.Options{Store: f.db, Procs: f.env.Procs}
	stop := sync.OnceFunc(f.o.Progress.Watch(&o))
	f.closers = append(f.closers, closerFunc(stop))
	late := countLateRows(&o)
	limited, e := *f.Plan, &f.edits
	limited.Memory = f.env.Memory.Limit
	limited.IsFill = true
	limited.RejectedRetention = 0 // switchRows.addLateRows needs all late rows
	// The ledger can have batches on which another view has run away.
	limited.Skipped = f.skippedExchanges(runaway.Dispensable(f.Plan, f.r.Filled)...)
	for _, name := range slices.Concat(f.Plan.UnneededCalls(scope.filled), f.Plan.OperatorsOutside(&f.r.Change.Is, scope.needed)) {
		limited.Skipped[name] = true
	}
	special := replay.Scope{Skipped: skipped, Early: f.r.EarlyTables, Corrected: f.correctedExchanges()}
	filler, err := replay.NewFiller(ctx, &limited, o, special, replay.Filling{
		Sources: e.Sources, States: e.Rename, Drop: e.Drop, Retimed: e.Retimed, FromInput: f.o.FromInput,
		Note: func(text string) { f.notef("%s", text) },
	})
	if err != nil {
		return nil, nil, f.explainReplay(err)
	}
	filler.AcceptsLate = f.r.Upgrades() // the earlier release has lost or miscounted the same rows
	if filler.Unpaced, err = f.newlyLookedUp(ctx); err != nil {
		return nil, nil, err
	}
	lost, err := f.findLosses(ctx, filler, &scope)
	if err != nil {
		return nil, nil, err
	}
	filler.CutWindows(lost.cutoffs)
	round := func(ctx context.Context, last bool) error {
		_, clocks, err := f.clocks(ctx, f.Plan, last)
		if err != nil {
			return err
		}
		if !last {
			return f.explainReplay(filler.Advance(ctx, db, clocks))
		}
		defer stop()
		if err := filler.Finish(ctx, db, clocks); err != nil {
			return f.explainReplay(err)
		}
		if err := f.checkPending(ctx, db, &scope); err != nil {
			return err
		}
		deletions, err := replay.Deletions(ctx, f.Plan, f.db, e.Rename) // keys can also be deleted during the fill
		if err != nil {
			return err
		}
		if err := f.r.CheckDeletedKeys(deletions); err != nil {
			return err
		}
		f.warnOfLateRows(late.Load())
		f.markGaps(&scope, lost.gaps)
		if err := f.markUnreproduced(ctx, &scope); err != nil {
			return err
		}
		return f.settleWindows(ctx, db, &scope, lost.cutoffs)
	}
	return db, round, nil
}

// correctedExchanges returns replay.Scope.Corrected.
func (f *filling) correctedExchanges() (names []string) {
	if !f.r.Upgrades() {
		return nil
	}
	for _, e := range f.Plan.Exchanges {
		if rows := e.Rows(); rows != nil && !f.backfills(rows.Schema.Name) {
			names = append(names, e.Name)
		}
	}
	return names
}

// explainReplay rewrites an error of a replay so that it suits a migration. err may be nil.
func (m *migration) explainReplay(err error) error {
	if err != nil && batch.CodeOf(err) == batch.CodeBadRecord {
		m.adviseCopy(err)
		err = fmt.Errorf("the recorded batches can't be run with the changed pipeline: %w", err)
	}
	if e, ok := errors.AsType[*batch.Error](err); ok && errors.Is(e, calls.ErrUnrecorded) {
		*e = *phrase.Advise(e, phrase.Of("%s asks the service again, and so does FromInput in a declared migration; "+
			"the sinks keep the results of the old answers", cmdline.FromInput))
		return err
	}
	mayLackInput := !m.o.FromInput && !errors.Is(err, schemaid.ErrWasKnown)
	if e, ok := errors.AsType[*batch.Error](err); ok && e.Code == batch.CodeUnreplayable && mayLackInput {
		*e = *phrase.Advise(e, phrase.Of("the store is unchanged: keep the stored rows with %s where that applies, or restore "+
			"the input; otherwise %s reads what the sources still hold, and %s counts only new records",
			cmdline.Accept, cmdline.FromInput, cmdline.StartEmpty.Placeholder("STATE")))
	}
	return err
}
