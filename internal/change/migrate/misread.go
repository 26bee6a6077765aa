package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/upgrade/misread"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file migrates tables whose columns an earlier release has read incorrectly (see package misread). It corrects
// their rows, and recomputes the states downstream of them.

// addTableCorrection corrects the tables.
func (f *filling) addTableCorrection(ctx context.Context) error {
	tables := f.r.CorrectedTables()
	if len(tables) == 0 {
		return nil
	}
	db, err := f.stageCorrected(ctx, tables)
	if err != nil {
		return err
	}
	for _, t := range tables {
		f.provide(db, f.statesOfTable(f.edits.Filled, t.Name)...)
	}
	return nil
}

// stageCorrected returns a staged store that holds the corrected tables. It first corrects their stored rows. If some
// of the results may still be wrong, it replays the recorded input instead. If the replay fails permanently, for
// example because the input is gone, it returns the first result, warns the user, and marks the tables as accepted.
func (f *filling) stageCorrected(ctx context.Context, tables []*misread.Source) (*pebblestate.DB, error) {
	db, err := f.stage(ctx)
	if err != nil {
		return nil, err
	}
	var warnings, doubtful []string
	for _, t := range tables {
		remaining, err := correctTable(ctx, db, f.db, t, f.statesOfTable(f.edits.Filled, t.Name))
		if err != nil {
			return nil, err
		}
		if texts := describeDoubts(t, remaining); len(texts) > 0 {
			warnings = append(warnings, texts...)
			doubtful = append(doubtful, t.Name)
		}
	}
	if len(warnings) == 0 {
		return db, nil
	}
	f.notef("the stored rows leave some values in doubt, so the recorded batches are read again")
	rerun, round, err := f.newReplay(ctx)
	if err == nil {
		err = round(ctx, true)
	}
	if failure, ok := errors.AsType[*batch.Error](err); ok && failure.Kind == batch.Permanent && ctx.Err() == nil {
		f.notef("that is not possible (%v), so the tables are corrected from their stored rows", failure.Err)
		for _, w := range warnings {
			f.warnf("%s", w)
		}
		f.doubtful = doubtful
		return db, nil
	}
	return rerun, err
}

// statesOfTable selects the states that belong to a table: first the state with its rows, then its companion states.
func (m *migration) statesOfTable(all []state.Schema, table string) (states []state.Schema) {
	for _, s := range all {
		if s.Name == table {
			states = slices.Insert(states, 0, s)
		} else if m.Plan.Roles().Owner(s.Name) == table {
			states = append(states, s)
		}
	}
	return states
}

// describeDoubts returns a warning for each kind of error that may remain in a table after it has been corrected from
// its stored rows.
func describeDoubts(t *misread.Source, d doubts) (all []string) {
	if len(d.columns) > 0 {
		all = append(all, fmt.Sprintf("table %s keeps values that may be wrong in the columns %s: the source must send those rows again",
			t.Name, strings.Join(d.columns, ", ")))
	}
	if d.keys > 0 {
		all = append(all, fmt.Sprintf("table %s had %d of its keys in several spellings, such as %s, and keeps one row of each, "+
			"which may not be the latest: the source must send those rows again", t.Name, d.keys, d.key))
	}
	if t.Unseen || t.Removes {
		all = append(all, fmt.Sprintf("table %s may keep rows that a delete has missed: the source must send those deletes again", t.Name))
	}
	return all
}
