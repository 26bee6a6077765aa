package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
)

// addCopies adds the step that computes the copies to write, from the rows that the store has before the migration.
func (f *filling) addCopies(ctx context.Context) error {
	write := f.r.Copies.Write
	if write == nil {
		return nil
	}
	write.Name = f.Plan.Name
	for _, s := range write.Sources {
		s.OnBad = plan.Skip // a row on which a step fails has never reached the operator
	}
	unsent, err := f.unsentWindows(ctx)
	if err != nil {
		return err
	}
	operators, err := f.addOperators(ctx, write, func(name string) fill.Input {
		return fill.Input{Store: f.env.Host, State: name, Omitted: unsent[name]}
	})
	if err != nil {
		return err
	}
	e := &f.edits
	for _, s := range f.r.Copies.Written {
		old := s.Name
		s.Name = e.newName(old)
		if i := slices.IndexFunc(e.Schemas, func(o state.Schema) bool { return o.Name == s.Name }); i >= 0 {
			s = e.Schemas[i]
		}
		e.Staged = append(e.Staged, pebblestate.StagedState{Store: operators.Store(), Name: old, Schema: s})
	}
	return nil
}
