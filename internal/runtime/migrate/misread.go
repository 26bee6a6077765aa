package migrate

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// This file refills the tables that the correction plan.ColumnTypes has made outdated, and the states after them.

// reread returns a store in the directory tmp that holds the states to refill. It computes them in a copy of db, which
// has the corrected tables.
func (m *migration) reread(
	ctx context.Context, way *definition.Rereading, db *pebblestate.DB, tmp string, e *Edits,
) (from *pebblestate.DB, err error) {
	if _, err := db.Checkpoint(ctx, filepath.Join(tmp, "copy")); err != nil {
		return nil, err
	}
	copied, err := pebblestate.Open(ctx, pebblestate.Options{Dir: filepath.Join(tmp, "copy"), Pipeline: m.Plan.Name})
	if err != nil {
		return nil, err
	}
	defer closeScratch(copied) //nolint:errcheck // it is a scratch store that has been read
	tables, err := m.correctedTables(ctx, way, tmp, e)
	if err != nil {
		return nil, err
	}
	defer tables.Close() //nolint:errcheck // it is a scratch store that has been read
	var states []state.Schema
	for _, t := range way.Tables {
		states = append(states, m.statesOfTable(e.Refill, t.Source)...)
	}
	for _, s := range states {
		if err := loadState(ctx, copied, tables, s); err != nil {
			return nil, err
		}
	}
	dir := filepath.Join(tmp, "store")
	if way.Derivation != nil {
		from, err = m.derive(ctx, withPoliciesOf(m.Plan, way.Derivation), copied, e.Alter, dir)
	} else {
		from, err = m.openScratch(ctx, dir, copied.Shards())
	}
	if err != nil {
		return nil, err
	}
	for _, s := range states {
		if err := adoptState(ctx, from, tables, s); err != nil {
			return nil, errors.Join(err, from.Close())
		}
	}
	return from, nil
}

// correctedTables returns a store with the tables. They come from their stored rows if these leave no doubt, or if the
// recorded input is gone. Otherwise they come from that input.
func (m *migration) correctedTables(ctx context.Context, way *definition.Rereading, tmp string, e *Edits) (*pebblestate.DB, error) {
	db, err := m.openScratch(ctx, filepath.Join(tmp, "reread"), m.db.Shards())
	if err != nil {
		return nil, err
	}
	var warnings []string
	for _, t := range way.Tables {
		left, err := rereadTable(ctx, db, m.db, t, m.statesOfTable(e.Refill, t.Source))
		if err != nil {
			return nil, errors.Join(err, db.Close())
		}
		warnings = append(warnings, describeDoubts(t, left)...)
	}
	if len(warnings) == 0 {
		return db, nil
	}
	m.notef("the stored rows leave some values in doubt, so the recorded batches are read again")
	rerun, err := m.refill(ctx, filepath.Join(tmp, "rerun"), e)
	if failure, ok := errors.AsType[*batch.Error](err); ok && failure.Kind == batch.Permanent && ctx.Err() == nil {
		m.notef("that is not possible (%v), so the tables are corrected from their stored rows", failure.Err)
		for _, w := range warnings {
			m.notef("warning: %s", w)
		}
		return db, nil
	}
	_ = db.Close() // it is not used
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
