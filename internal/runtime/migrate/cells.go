package migrate

import (
	"bytes"
	"context"
	"slices"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
	"github.com/tridentd/tridentd/pebblestate"
)

// checkCells returns an error if a state would keep aggregate cells that the new pipeline cannot combine with its own.
// Comparing definitions misses this if the stored definition does not record the kinds of cells, or if a removed state
// returns to the pipeline.
func checkCells(ctx context.Context, db *pebblestate.DB, is plan.Definition, r *plandiff.Resolution) error {
	if len(r.Open) > 0 {
		return nil // these are reported first
	}
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for i := range is.States {
		s := &is.States[i]
		old, kept := keptFrom(r, s.Schema.Name)
		if kept && !r.IsRewritten(s.Schema.Name) && s.Cells != nil && !mayHaveCells(ctx, snap, old, s.Cells) {
			return needsRebuild(&is, s.Schema.Name, phrase.Of("the argument of an aggregate of %s has another type than its "+
				"stored values, which cannot be combined with new ones", phrase.State(s.Schema.Name)))
		}
	}
	return nil
}

// keptFrom returns the name under which the store holds the rows that a state will have, if it keeps any.
func keptFrom(r *plandiff.Resolution, name string) (old string, kept bool) {
	old, kept = name, true
	for i := range r.Steps {
		switch s := &r.Steps[i]; {
		case s.Action == plandiff.ActionRename && s.Name == name:
			return s.Old, !slices.Contains(r.Filled, name)
		case s.Action == plandiff.ActionRename && s.Old == name, s.Action == plandiff.ActionDrop && s.Name == name:
			kept = false
		}
	}
	return old, kept && !slices.Contains(r.Filled, name)
}

// mayHaveCells reports whether a state is empty or has a row with these kinds of cells, in any order. One row is enough,
// because windows that closed before an earlier change are never added to. A state that cannot be read passes, so that
// it does not prevent the migration of others.
func mayHaveCells(ctx context.Context, snap *pebblestate.Snapshot, name string, kinds []byte) bool {
	want, empty := slices.Sorted(slices.Values(kinds)), true
	for row, err := range snap.Scan(ctx, name, nil, nil) {
		if err != nil {
			return true
		}
		have := agg.Kinds(row.Value)
		slices.Sort(have)
		if have == nil || bytes.Equal(have, want) {
			return true
		}
		empty = false
	}
	return empty
}
