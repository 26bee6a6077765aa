package migrate

import (
	"cmp"
	"context"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/paging"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// A batch finds the timer of a key by calling plan.Operator.Wake on its stored value. If an edit changes that result, the
// state is copied with new timers. Each key of the copy has a row and a timer of its own, as in a store without pages.
// Batches move it into a page when it next changes.

// addTimers adds the steps for plandiff.Resolution.Timers. They follow those that rewrite or copy the same states.
func (f *filling) addTimers(ctx context.Context) error {
	if len(f.r.Timers) == 0 {
		return nil
	}
	db, err := f.stage(ctx)
	if err != nil {
		return err
	}
	for _, moved := range f.r.Timers {
		writes := func(e *plan.Exchange) bool { return e.OwnState() != nil && e.OwnState().Schema.Name == moved.State }
		e := f.Plan.Exchanges[slices.IndexFunc(f.Plan.Exchanges, writes)]
		from := f.inputOf(moved.State)
		f.steps = append(f.steps, func(ctx context.Context, _ bool) error {
			if err := f.moveTimers(ctx, e, moved, from, db); err != nil {
				return phrase.Errorf("setting the timers of %s: %w", f.label(moved.State), err)
			}
			return nil
		})
		f.edits.Staged = slices.DeleteFunc(f.edits.Staged, func(s pebblestate.StagedState) bool { return s.Schema.Name == moved.State })
		f.provide(db, e.OwnState().Schema)
		f.edits.Timers = append(f.edits.Timers, moved.State)
	}
	return nil
}

// moveTimers writes the rows of an exchange's state and their new timers to a staged store. No batch may run.
func (f *filling) moveTimers(
	ctx context.Context, e *plan.Exchange, moved plandiff.MovedTimers, from fill.Input, into *pebblestate.DB,
) error {
	watermarks, err := f.watermarksBeforeLastBatch(ctx)
	if err != nil {
		return err
	}
	before := plan.Retimed{Settings: moved.Was, Watermark: f.leastWatermark(e.OwnState(), watermarks)}
	if e.OwnState().Lags {
		cutoffs, err := compute.StoredCutoffs(ctx, from.Store)
		if err != nil {
			return err
		}
		if clock, isStored := cutoffs[from.State]; isStored {
			before.Watermark = clock
		}
	}
	snap, err := from.Store.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	if snap.Outdated(from.State) {
		return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "migrate",
			phrase.Errorf("its rows have the layout of an earlier release"),
			phrase.Plain("run the unedited pipeline once with this release, which converts them"))
	}
	f.step(f.Plan.Speller().Sprintf("setting the timers of %s", f.label(moved.State)))
	schema := e.OwnState().Schema
	schema.Name = from.State
	row := paging.StoredRow(ctx, snap, from.State, from.State)
	op := e.NewOperator().(plan.Retiming)
	values := fill.NewWriter(&f.env, into, moved.State)
	timers := fill.NewWriter(&f.env, into, compute.TimersState)
	for old, err := range (paging.Reader{Snapshot: snap, Schema: &schema}).Rows(ctx, state.Span{}, nil) {
		if err != nil {
			return err
		}
		row.Key, row.Value = old.Key, old.Value
		val, wake, err := op.Retime(row, before)
		if err == nil {
			err = values.Write(ctx, state.Set, old.Key, val)
		}
		if err == nil && wake != plan.NoWake {
			err = timers.Write(ctx, state.Set, compute.TimerKey(moved.State, wake, old.Key), nil)
		}
		if err != nil {
			return err
		}
	}
	return cmp.Or(values.Flush(ctx), timers.Flush(ctx))
}

// withMovedTimers replaces the timers of the states in Edits.Timers, among those that the switch writes.
func (f *switchRows) withMovedTimers(timers rows) rows {
	parts := []rows{withoutStates(timers, f.Timers)}
	for _, name := range f.Timers {
		parts = append(parts, indexRows(f.ctx, f.from(name), compute.TimersState, name))
	}
	return concat(parts...)
}
