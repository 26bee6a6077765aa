package migrate

import (
	"context"
	"slices"

	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fill"
	"github.com/tridentd/tridentd/internal/plan"
)

// When a fill reads an operator that it shares with a running view, each round compares all results of every changed
// key. A condition on the clock has few keys with many results each, and so may a join, so the last round would take
// longer as the tables grow. To avoid that, the fill computes its own copy of such an operator from the changes of the
// operator's input, and discards the copy at the switch.

// repeatedStates returns the states of the shared operators that a fill of the given states computes again.
func (f *filling) repeatedStates(ctx context.Context, filled []string) (repeated []string, _ error) {
	if !f.running || !f.Plan.InSQL {
		return nil, nil
	}
	needed, ok := f.Plan.FillPlanner.Needs(filled)
	if !ok || !slices.ContainsFunc(needed, func(name string) bool { return f.Plan.FillPlanner.Repeatable(name) != nil }) {
		return nil, nil
	}
	seen := map[string]bool{}
	for inputs := f.Plan.FillPlanner.States(filled).Sources; len(inputs) > 0; {
		in := inputs[0]
		inputs = inputs[1:]
		if seen[in.ID] || f.suspended.Skips(in.Results.Name) {
			continue
		}
		seen[in.ID] = true
		own := f.Plan.FillPlanner.Repeatable(in.ID)
		if own == nil || f.edits.fills(in.ID) || f.hasCopyOfInput(in.ID) {
			continue
		}
		wider := f.Plan.FillPlanner.States(slices.Concat(filled, repeated, own))
		if wider == nil || slices.ContainsFunc(wider.Sources, func(s *plan.Source) bool { return !f.r.Keeps(s.ID) && !f.r.Unread(s.ID) }) {
			continue
		}
		wide, err := fill.HasWideKey(ctx, f.env.Host, in.Results)
		if err != nil {
			return nil, err
		}
		if wide {
			repeated = append(repeated, own...)
			inputs = wider.Sources
		}
	}
	return repeated, nil
}

// hasCopyOfInput reports whether the store has a copy of an operator's input. Such an operator may have received
// different rows from those that its producers would give it now.
func (f *filling) hasCopyOfInput(name string) bool {
	isStored := definition.Holds(f.r.Change.Stored)
	return slices.ContainsFunc(f.Plan.Copies, func(c plan.Copy) bool { return c.Owner == name && isStored(c.Schema.Name) })
}
