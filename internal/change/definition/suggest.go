package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/state"
)

// This file proposes decisions that may settle a change. Package decide computes the plan of each before it offers one.

// Suggest adds to the given decisions until no difference is open. It renames what looks renamed, and fills the other
// states that the change invalidates, if necessary from the input that is left.
func (c *Change) Suggest(given plandiff.Decisions) plandiff.Decisions {
	d, _ := c.suggest(given)
	return d
}

// suggest is Suggest, and also returns how the states are filled.
func (c *Change) suggest(given plandiff.Decisions) (plandiff.Decisions, *fillplan.Plan) {
	is, stored := c.planned(), c.WithAbsentCopies()
	d := plandiff.Suggest(c.Was, is, stored, given)
	r, err := plandiff.Resolve(c.Was, is, stored, d)
	if err != nil || len(r.Open) > 0 {
		return d, new(fillplan.Plan)
	}
	fills := c.expectedFills(r, d)
	if fills.LacksInput() && !d.FromInput {
		d.FromInput = true // any replicated tables are then copied again, which affects all their readers
		return c.suggest(d)
	}
	return d, fills
}

// Approaches returns one set of decisions for each way to treat a change, the most exact first. Each may have to be
// completed with Suggest.
func (c *Change) Approaches(given plandiff.Decisions) []plandiff.Decisions {
	is, stored := c.planned(), c.WithAbsentCopies()
	var all []plandiff.Decisions
	if len(c.Was.Types.States) > 0 {
		all = c.keepingGoValues(given)
	}
	rebuilding := c.Suggest(given)
	keeping := given
	keeping.Accept = true
	keeping.Rebuild = slices.DeleteFunc(slices.Clone(given.Rebuild), func(name string) bool { return !slices.Contains(given.StartEmpty, name) })
	keeping.RebuildAll = false
	keeping.FromInput = false
	// Without these, accept would treat a renamed state or source as a new one.
	keeping.Rename = rebuilding.Rename
	keeping.Sources = rebuilding.Sources

	r, err := plandiff.Resolve(c.Was, is, stored, keeping)
	if err != nil || !slices.ContainsFunc(r.Alterations, func(a plandiff.Alteration) bool { return !a.Emptied }) {
		return append(all, rebuilding, keeping)
	}
	rereading := keeping // a table that is only altered has null in its new columns
	for _, a := range r.Alterations {
		isNew := func(c state.Column) bool { return plandiff.ColumnIndex(a.Was.Values, c.Name) < 0 }
		if slices.ContainsFunc(a.Is.Values, isNew) {
			rereading.Rebuild = append(slices.Clip(rereading.Rebuild), a.Is.Name)
		}
	}
	return append(all, rereading, rebuilding, keeping)
}

// keepingGoValues returns the decisions, if there are any, with which edited Go types keep their stored values.
func (c *Change) keepingGoValues(given plandiff.Decisions) []plandiff.Decisions {
	is, stored := Of(c.Plan), c.WithAbsentCopies()
	if d, found := plandiff.SuggestForMaps(c.Was, is, stored, given); found {
		return []plandiff.Decisions{d}
	}
	d := plandiff.SuggestDropping(c.Was, is, stored, given)
	if len(d.DropFields) > len(given.DropFields) && len(d.Convert) == len(given.Convert) {
		return []plandiff.Decisions{d}
	}
	d = plandiff.SuggestKeeping(c.Was, is, stored, given)
	if d.Accept != given.Accept || len(d.Convert) > len(given.Convert) {
		return []plandiff.Decisions{d}
	}
	return nil
}
