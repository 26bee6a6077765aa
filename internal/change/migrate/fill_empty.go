package migrate

import (
	"context"
	"time"

	"github.com/tridentd/tridentd/internal/change/fillplan"
)

// addEmptyStates stages the states that start without rows, by a decision or because their input is new.
func (f *filling) addEmptyStates(ctx context.Context) error {
	if len(f.r.Fill.Emptied) > 0 {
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
	for _, name := range f.r.Fill.Emptied {
		owners[f.r.Roles.Owner(name)] = true
		f.notePartial(name, time.Time{})
	}
	return f.cutBegunWindows(ctx, owners)
}
