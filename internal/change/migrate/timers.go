package migrate

import (
	"bytes"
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
	"github.com/tridentd/tridentd/txstate"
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
	out := newTimedRows(into, moved.State)
	for old, err := range (paging.Reader{Snapshot: snap, Schema: &schema}).Rows(ctx, state.Span{}, nil) {
		if err != nil {
			return err
		}
		row.Key, row.Value = old.Key, old.Value
		val, wake, err := op.Retime(row, before)
		if err != nil {
			return err
		}
		if err := out.add(ctx, old.Key, val, wake); err != nil {
			return err
		}
	}
	return out.commit(ctx)
}

// timedRows writes the rows of one state and their timers to a staged store, in pieces.
type timedRows struct {
	db           *pebblestate.DB
	rows, timers state.WriteSet
	bytes        int
}

// timedPieceBytes is the size at which timedRows commits a piece.
const timedPieceBytes = 1 << 20

func newTimedRows(db *pebblestate.DB, name string) *timedRows {
	return &timedRows{
		db:     db,
		rows:   state.WriteSet{State: name, Shards: make([][]state.Write, db.Shards())},
		timers: state.WriteSet{State: compute.TimersState, Shards: make([][]state.Write, db.Shards())},
	}
}

// add copies a row. wake may be plan.NoWake.
func (w *timedRows) add(ctx context.Context, key, val []byte, wake int64) error {
	w.put(&w.rows, bytes.Clone(key), append([]byte{}, val...))
	if wake != plan.NoWake {
		w.put(&w.timers, compute.TimerKey(w.rows.State, wake, key), []byte{})
	}
	if w.bytes < timedPieceBytes {
		return nil
	}
	return w.commit(ctx)
}

func (w *timedRows) put(set *state.WriteSet, key, val []byte) {
	shard := state.ShardOf(key, len(set.Shards))
	set.Shards[shard] = append(set.Shards[shard], state.Write{Op: state.Set, Key: key, Value: val})
	w.bytes += len(key) + len(val)
}

func (w *timedRows) commit(ctx context.Context) error {
	piece := *w
	*w = *newTimedRows(w.db, w.rows.State)
	for _, writes := range slices.Concat(piece.rows.Shards, piece.timers.Shards) {
		slices.SortFunc(writes, func(a, b state.Write) int { return bytes.Compare(a.Key, b.Key) })
	}
	_, last := w.db.Ledger()
	sets := []*state.WriteSet{&piece.timers, &piece.rows}
	entry := txstate.Entry{Txid: last + 1, Semantics: txstate.CurrentSemantics}
	return w.db.Commit(ctx, []pebblestate.Commit{{Entry: entry, Sets: sets}})
}

// withMovedTimers replaces the timers of the states in Edits.Timers, among those that the switch writes.
func (f *switchRows) withMovedTimers(timers rows) rows {
	parts := []rows{withoutStates(timers, f.Timers)}
	for _, name := range f.Timers {
		parts = append(parts, f.indexRows(f.from(name), compute.TimersState, name))
	}
	return concat(parts...)
}
