package definition

import (
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file handles each plan.OutlivedPlan. The plan is replaced, and its view is filled as part of the edit that has
// outdated it.

// storesNothing reports whether an outlived plan is that of a sink which appends its rows and has no operator.
func (c *Change) storesNothing(o plan.OutlivedPlan) bool {
	sink := c.Is.Sink(o.Name)
	return sink != nil && sink.State == "" && !o.HasOperators
}

// stateOfQuery returns the state with the rows of a view or a sink, or nil.
func stateOfQuery(d *plan.Definition, name string) *plan.StateDefinition {
	if sink := d.Sink(name); sink != nil {
		name = sink.State
	}
	return d.State(name)
}

// replanned lists the queries whose outlived plans the change replaces.
func (c *Change) replanned() (all []plan.OutlivedPlan) {
	for _, o := range c.Is.Outlived {
		was, is := c.Was.Query(o.Name), c.Is.Query(o.Name)
		if was != nil && is != nil && !slices.Equal(was.Plan, is.Plan) {
			all = append(all, o)
		}
	}
	return all
}

// invalidateReplanned makes the stored rows of outlived plans differ from those of their replacements, as if their
// queries had changed. The plans may not have failed on the same rows.
func (c *Change) invalidateReplanned() {
	invalidate := func(query string) {
		if was := stateOfQuery(&c.Was, query); was != nil {
			for i := range was.Paths {
				was.Paths[i].Steps = []string{"an outlived plan"}
			}
		}
	}
	for _, o := range c.replanned() {
		invalidate(o.Name)
	}
	for _, q := range c.Was.Queries {
		if c.isOutlivedIfRenamed(q) {
			invalidate(q.Name)
		}
	}
}

// isOutlivedIfRenamed reports whether the file has a stored query under a new name, and its plan does not fit there.
func (c *Change) isOutlivedIfRenamed(stored plan.QueryPlan) bool {
	return slices.ContainsFunc(c.Plan.QueryHistory, func(h plan.QueryHistory) bool {
		if h.Query != stored.Digest() || h.Outlives == nil || slices.ContainsFunc(c.Was.Queries, h.Matches) {
			return false
		}
		return !c.Plan.HasQuery(stored) && h.Outlives(stored, c.Was.Layers)
	})
}

// WithReplanned adds to the given decisions those that fill the replanned queries. A user who rebuilds a view then need
// not name the readers that have not changed.
func (c *Change) WithReplanned(d plandiff.Decisions) plandiff.Decisions {
	for _, o := range c.replanned() {
		if s := stateOfQuery(&c.Is, o.Name); s != nil && !d.FromInput {
			d.Fill = append(slices.Clip(d.Fill), s.Schema.Name)
		}
		if c.storesNothing(o) { // the plan's text may stay the same, so the ledger must record the change
			d.Fill = append(slices.Clip(d.Fill), o.Name)
		}
	}
	return d
}
