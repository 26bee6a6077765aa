package migrate

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// addEmptyStates stages the states that start without rows, by a decision or because their input is new.
func (f *filling) addEmptyStates(ctx context.Context) error {
	if len(f.r.fills.Emptied) > 0 {
		f.steps = append(f.steps, f.markEmptied)
	}
	empty := f.filledBy(fillplan.Empty)
	if len(empty) == 0 {
		return nil
	}
	db, err := f.stage(ctx)
	if err != nil {
		return err
	}
	f.provide(db, empty...)
	if len(f.edits.Retimed) > 0 { // unless a replay follows, their event times start over too
		f.edits.Replayed = db
	}
	return nil
}

// markEmptied is the step that records what the states lack which the user has let start empty.
func (f *filling) markEmptied(ctx context.Context, last bool) error {
	if !last {
		return nil
	}
	owners := map[string]bool{}
	for _, name := range f.r.fills.Emptied {
		owners[f.r.Roles.Owner(name)] = true
		f.notePartial(name, time.Time{})
	}
	return f.cutBegunWindows(ctx, owners)
}

// withEmptyStarts adds each state of d.StartEmpty to those that are rebuilt or backfilled.
func withEmptyStarts(d plandiff.Decisions, was *plan.Definition) (plandiff.Decisions, error) {
	named := slices.Concat(d.Rebuild, d.Backfill)
	renamed := slices.Sorted(maps.Values(d.Rename))
	for _, name := range d.StartEmpty {
		exists := was.State(name) != nil && d.Rename[name] == "" || was.Query(name) != nil || slices.Contains(renamed, name)
		switch {
		case slices.Contains(named, name):
			return d, usage.Errorf("%s cannot both start empty and be filled: choose one", phrase.State(name))
		case exists:
			d.Rebuild = append(slices.Clip(d.Rebuild), name)
		default:
			d.Backfill = append(slices.Clip(d.Backfill), name)
		}
	}
	return d, nil
}
