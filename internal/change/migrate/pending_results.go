package migrate

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/lists"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/change/decide"
	"github.com/tridentd/tridentd/internal/op/updater"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// A replay writes to no sink. Sinks therefore miss or repeat a result unless the replay leaves the same timers and
// waiting rows as the store has. This file compares them.

// hasBatchTimers reports whether a state holds an updater's timers in batch time.
func hasBatchTimers(st *plan.State) bool { return st.UserTimers && len(st.AwaitedSources) > 0 }

// checkPending compares the results that the operators of a finished replay still hold back with those of the store.
func (f *filling) checkPending(ctx context.Context, staged *pebblestate.DB, scope *replayScope) error {
	for _, e := range f.Plan.Exchanges {
		var err error
		switch st := e.OwnState(); {
		case !scope.fills(st):
		case st.UserTimers:
			err = f.checkUpdater(ctx, staged, st)
		case st.AsOf != nil:
			if rows, waits := e.NewOperator().(plan.Waiting); waits {
				err = f.checkWaiting(ctx, staged, st, rows)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (f *filling) checkUpdater(ctx context.Context, staged *pebblestate.DB, timers *plan.State) error {
	table := f.r.Roles.Owner(timers.Schema.Name)
	isUnchanged := f.r.IsUnchanged(table)
	if was := f.r.Change.Was.State(f.edits.oldName(timers.Schema.Name)); was != nil {
		isSame, err := sameTimers(timersIn(ctx, f.env.Host, was.Schema), timersIn(ctx, staged, timers.Schema))
		switch {
		case err != nil:
			return err
		case isSame:
		case isUnchanged && f.o.FromInput && hasBatchTimers(timers):
			f.r.Warn("%s keeps its stored values and timers: its code is unchanged, and the input that is left would change "+
				"its timers; to rebuild it nevertheless, give it a new Version", phrase.State(table))
			return f.restoreUpdater(ctx, staged, table, timers.Schema.Name)
		default:
			if err := f.assessOtherTimers(ctx, table); err != nil {
				return err
			}
		}
	}
	if hasBatchTimers(timers) && !isUnchanged {
		if err := f.checkRestarts(ctx, timers); err != nil {
			return err
		}
	}
	return f.checkWaiting(ctx, staged, timers, updater.WaitingRecords{})
}

func (f *filling) assessOtherTimers(ctx context.Context, table string) error {
	facts, err := decide.Read(ctx, f.db, f.survey)
	if err != nil {
		return err
	}
	return f.r.AssessOtherTimers(facts, table)
}

// restoreUpdater replaces the replayed values and timers of an updater with the stored ones.
func (f *filling) restoreUpdater(ctx context.Context, staged *pebblestate.DB, table, timers string) error {
	if f.restored == nil {
		f.restored = map[string]bool{}
	}
	f.restored[table] = true
	for _, name := range []string{table, timers} {
		if err := f.env.Restore(ctx, staged, name, state.Span{}); err != nil {
			return err
		}
	}
	prefix := value.AppendKeyString(nil, timers)
	return f.env.Restore(ctx, staged, compute.TimersState, state.Span{From: prefix, To: enc.PrefixEnd(prefix)})
}

// checkWaiting warns if another number of rows waits for the watermark, and a sink has had the results of the others.
func (f *filling) checkWaiting(ctx context.Context, staged *pebblestate.DB, st *plan.State, items plan.Waiting) error {
	name := st.Schema.Name
	sinks := lists.Map(f.r.Change.RemainingSinksAfter(name), func(sink string) string { return "sink " + sink })
	if sinks == nil {
		return nil
	}
	now, err := compute.CountWaiting(ctx, staged, st.Schema, items)
	if err != nil {
		return err
	}
	var before int64
	was := f.r.Change.Was.State(f.edits.oldName(name))
	if was != nil {
		if before, err = compute.CountWaiting(ctx, f.env.Host, was.Schema, items); err != nil {
			return err
		}
	}
	switch {
	case now > before:
		f.r.Warn("%s holds back %s that it did not hold before the fill: %s may get their results a second time",
			f.label(name), phrase.Count(now-before, "row", "rows"), phrase.And(sinks))
	case now < before:
		f.r.Warn("the fill of %s has released %s that waited for the watermark: %s will not get their results",
			f.label(name), phrase.Count(before-now, "row", "rows"), phrase.And(sinks))
	}
	return nil
}

// checkRestarts warns of the restarts at which a run would have held the clock of an updater's timers, but the ledger
// has no such wait. They matter only if the first batch has left records unread, because records precede timers.
func (f *filling) checkRestarts(ctx context.Context, timers *plan.State) error {
	var restart *txstate.Entry // the previous batch, if it was the first of its run
	wasNotAwaited := func(g txstate.RangeEntry) bool {
		isSource := func(name string) bool { return f.r.OldSource(name) == g.Source }
		isHeld := func(c batch.HeldClock) bool { return c.Source == g.Source }
		return slices.ContainsFunc(timers.AwaitedSources, isSource) && !slices.ContainsFunc(restart.HeldClocks, isHeld)
	}
	var times []string
	var epoch batch.Epoch
	for e, err := range f.db.Store().Entries(ctx, 1, 0) {
		switch {
		case err != nil:
			return err
		case e.Reset:
			continue
		case e.Attempt.Epoch != epoch && epoch != 0:
			restart = new(e)
		case restart != nil:
			if slices.ContainsFunc(e.Ranges, wasNotAwaited) {
				times = append(times, restart.Time.Format(time.RFC3339))
			}
			restart = nil
		}
		epoch = e.Attempt.Epoch
	}
	if times != nil {
		f.r.Warn("the fill of %s may have fired timers that unread records would have cancelled, at %s (%s); to avoid that, use %s",
			f.label(timers.Schema.Name), phrase.Count(int64(len(times)), "past restart", "past restarts"), firstOf(times, len(times)),
			cmdline.StartEmpty.Set(f.r.Roles.Owner(timers.Schema.Name)))
	}
	return nil
}
