package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file fills the tables that the correction plan.ColumnTypes has made outdated, and the states after them.

// addTableCorrection corrects the tables, and adds the step that computes the states after them.
func (f *filling) addTableCorrection(ctx context.Context) error {
	way := f.r.correction
	db, err := f.correctedTables(ctx, way)
	if err != nil {
		return err
	}
	for _, t := range way.Tables {
		f.provide(db, f.statesOfTable(f.edits.Filled, t.Source)...)
	}
	if way.Rest != nil {
		db, err = f.addOperators(ctx, f.withPolicies(way.Rest), f.inputOf)
	} else {
		db, err = f.stage(ctx)
	}
	f.provide(db, f.edits.Filled...)
	return err
}

// correctedTables returns a store with the tables. They come from their stored rows if these leave no doubt, or if the
// recorded input is gone. Otherwise they come from that input.
func (f *filling) correctedTables(ctx context.Context, way *definition.TableCorrection) (*pebblestate.DB, error) {
	db, err := f.stage(ctx)
	if err != nil {
		return nil, err
	}
	var warnings []string
	for _, t := range way.Tables {
		left, err := correctTable(ctx, db, f.db, t, f.statesOfTable(f.edits.Filled, t.Source))
		if err != nil {
			return nil, err
		}
		warnings = append(warnings, describeDoubts(t, left)...)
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
		return db, nil
	}
	return rerun, err
}

// statesOfTable returns a table's own state, and then its companions.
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

// describeDoubts says what stays wrong if a table is corrected from its stored rows.
func describeDoubts(t *plan.Misread, d doubts) (all []string) {
	if len(d.columns) > 0 {
		all = append(all, fmt.Sprintf("table %s keeps values that may be wrong in the columns %s: the source must send those rows again",
			t.Source, strings.Join(d.columns, ", ")))
	}
	if d.keys > 0 {
		all = append(all, fmt.Sprintf("table %s had %d of its keys in several spellings, such as %s, and keeps one row of each, "+
			"which may not be the latest: the source must send those rows again", t.Source, d.keys, d.key))
	}
	if t.Unseen || t.Removes {
		all = append(all, fmt.Sprintf("table %s may keep rows that a delete has missed: the source must send those deletes again", t.Source))
	}
	return all
}
