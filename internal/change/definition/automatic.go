package definition

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/change/plandiff"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// In SQL, a view or a sink has only one right content: the rows of its query. This file makes the decisions that follow
// from that, and leaves open those that would lose rows or leave a destination wrong.

// ResolveAutomatically adds the fills and drops that need no user to the given decisions, and resolves the change with
// them all.
func (c *Change) ResolveAutomatically(given plandiff.Decisions) (plandiff.Decisions, *plandiff.Resolution, error) {
	d, settled := c.withFills(given)
	if settled != nil {
		d = c.withDrops(d, settled)
		if len(d.Drop) == len(given.Drop) {
			return d, settled, nil
		}
	}
	r, err := plandiff.Resolve(c.Was, c.Is, c.WithAbsentCopies(), d)
	return d, r, err
}

// Suggester returns the plandiff.Suggester of the change.
func (c *Change) Suggester() plandiff.Suggester {
	return plandiff.Suggester{Was: c.Was, Is: c.Is, Stored: c.WithAbsentCopies()}
}

// withFills adds to the given decisions those that fill the views and sinks of a pipeline in SQL that are new or changed.
// The resolution is nil unless they settle the change.
func (c *Change) withFills(given plandiff.Decisions) (plandiff.Decisions, *plandiff.Resolution) {
	given.Recopy = true
	filled, byFills := c.Suggester().Complete(given, false, c.mayFill)
	if byFills != nil && !c.expectedFills(byFills, filled).NeedsInput() {
		return filled, byFills
	}
	// A view that has only been renamed keeps its rows, if that avoids reading the input again.
	renamed, byRenames := c.Suggester().Complete(given, true, c.mayFill)
	if byRenames == nil {
		return filled, byFills
	}
	fills := c.expectedFills(byRenames, renamed)
	avoidsLoss := byFills != nil && len(fills.Losses) == 0 && len(c.expectedFills(byFills, filled).Losses) > 0
	if !fills.NeedsInput() || avoidsLoss {
		return renamed, byRenames
	}
	return filled, byFills
}

// mayFill reports whether the state of an open difference can be filled without losing anything. That excludes tables,
// because the store may have the only copy of their rows. For the same reason it excludes a view whose new query no
// longer reads one of its streams.
func (c *Change) mayFill(d *plandiff.Difference) bool {
	if plandiff.IsTable(&c.Is, d.Name) || plandiff.IsTable(&c.Was, d.Name) {
		return false
	}
	if d.Sink == "" && c.ReplacesKeptRows(c.Is.Roles.Owner(d.Name)) {
		return false
	}
	was, is := c.Was.State(d.Name), c.Is.State(d.Name)
	if was == nil || is == nil || d.Sink != "" {
		return true
	}
	return !slices.ContainsFunc(c.Was.SourcesOf(was.Paths), func(source string) bool {
		return !plandiff.IsTable(&c.Was, source) && !slices.Contains(c.Is.SourcesOf(is.Paths), source)
	})
}

// ReplacesKeptRows reports whether a new view takes the name of a table or of another view that was removed earlier, and
// whose rows are kept. Only a view with the same query and columns is the one that was removed.
func (c *Change) ReplacesKeptRows(name string) bool {
	is := c.Is.State(name)
	at := slices.IndexFunc(c.Stored, func(s state.Schema) bool { return s.Name == name })
	if at < 0 || is == nil || c.Is.Roles.IsOperator(name) || c.Was.State(name) != nil {
		return false
	}
	kept := &c.Stored[at]
	sameColumns := slices.Equal(kept.Key, is.Schema.Key) && slices.Equal(kept.Values, is.Schema.Values)
	removed := plan.QueryPlan{Name: name, Query: c.Was.RemovedViews[name]}
	sameQuery := slices.ContainsFunc(c.Plan.QueryHistory, func(h plan.QueryHistory) bool { return h.Matches(removed) })
	return !sameColumns || !sameQuery
}

// RemovedViews returns the queries of the views that are no longer in the pipeline but still have stored rows, by name.
// The result becomes plan.History.RemovedViews. stays reports whether a state's rows survive the change.
func (c *Change) RemovedViews(stays func(name string) bool) map[string]string {
	removed := map[string]string{}
	maps.Copy(removed, c.Was.RemovedViews)
	for _, q := range c.Was.Queries {
		if c.Was.State(q.Name) != nil && c.Was.Roles.Is(q.Name, plan.RoleNamed) { // it is not a sink
			removed[q.Name] = q.Digest()
		}
	}
	holds := Holds(c.Stored)
	maps.DeleteFunc(removed, func(name, _ string) bool { return c.Is.State(name) != nil || !holds(name) || !stays(name) })
	return removed
}

// withDrops extends the decisions d to drop the states that a pipeline in SQL no longer has, if no data is lost by
// that. This applies to the operators of earlier queries, which would be filled again if those queries returned, and to
// views that can be computed from the stored tables. r is the resolution of d.
func (c *Change) withDrops(d plandiff.Decisions, r *plandiff.Resolution) plandiff.Decisions {
	d.Drop = slices.Clone(d.Drop)
	for _, s := range c.Stored {
		name := s.Name
		leaves := r.OldName(name) != name
		if plan.IsEngineState(name) || leaves || c.Was.Roles.IsCompanion(name) || c.Is.State(name) != nil {
			continue
		}
		renamed := func(o plandiff.Difference) bool { return o.Kind == plandiff.State && o.Like == name }
		isUnused := slices.Contains(c.Plan.Following.Unused, name) // the database has its rows
		if c.Is.Import != nil {                                    // an import declares only the tables that are needed
			isUnused = isUnused || c.Was.Import != nil && plandiff.IsTable(&c.Was, name)
		}
		if isUnused || c.Was.Roles.IsOperator(name) || c.isRemovedView(name) && (c.isRecomputable(name) || slices.ContainsFunc(r.Differences, renamed)) {
			d.Drop = append(d.Drop, name)
		}
	}
	d.Drop = c.withoutRetiredOperators(d.Drop, func(name string) bool { return r.OldName(name) == name })
	return d
}

// isRemovedView reports whether a state that the pipeline no longer has was a view or an index of the previous one. The
// state of a sink does not count. It records what the destination holds, which is needed if the sink is added again.
func (c *Change) isRemovedView(name string) bool {
	return c.Was.State(name) != nil && !plandiff.IsTable(&c.Was, name) && !c.Was.Roles.Is(name, plan.RoleSink)
}

// isRecomputable reports whether the previous pipeline could compute one of its views from its stored tables alone.
func (c *Change) isRecomputable(view string) bool {
	was := c.Was.State(view)
	if len(was.Paths) > 0 && len(c.Was.SourcesOf(was.Paths)) == 0 { // it reads no table
		return true
	}
	states := slices.Clone(was.Joins)
	for _, s := range c.Was.States {
		if c.Was.Roles.Owner(s.Schema.Name) == view {
			states = append(states, s.Schema.Name)
		}
	}
	inputs, ok := c.Plan.FillPlanner.Inputs(c.Was.Logical, states)
	return ok && !slices.ContainsFunc(inputs, func(name string) bool { return !plandiff.IsTable(&c.Was, name) })
}

// IsDerived reports whether a state of the previous pipeline only repeats what another state or a destination holds.
func (c *Change) IsDerived(name string) bool {
	if c.Was.State(name).IndexOf != "" || c.Was.Roles.Is(name, plan.RoleSink) {
		return true
	}
	if c.Plan.FillPlanner == nil {
		return false
	}
	states := []string{name}
	for _, role := range plan.CompanionRoles {
		if companion := c.Was.Companion(name, role); companion != nil {
			states = append(states, companion.Schema.Name)
		}
	}
	_, ok := c.Plan.FillPlanner.Inputs(c.Was.Logical, states)
	return ok
}
