package definition

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/fillplan"
	"github.com/tridentd/tridentd/internal/plan/plandiff"
)

// Some edits need no decision, but delete values of which the store may have the only copy. This file finds them.

// LosingValues names the views, sinks and states that lose values which cannot be computed from stored rows. It leaves
// out replaced rows whose input the fill reads again, because that input is then known to be complete.
func (c *Change) LosingValues(r *plandiff.Resolution, fills *fillplan.Plan) []string {
	var replayed []string
	for _, name := range fills.Replayed {
		if s := c.Is.State(name); s != nil {
			replayed = append(replayed, c.Is.SourcesOf(s.Paths)...)
		}
	}
	mayHaveExpired := func(source string) bool {
		return !plandiff.IsTable(&c.Was, source) && !slices.Contains(replayed, source)
	}
	replaced := slices.Clone(r.Filled)
	for _, s := range r.Steps {
		if s.Action == plandiff.ActionDrop {
			replaced = append(replaced, s.Name)
		}
	}
	replaced = slices.DeleteFunc(replaced, func(name string) bool {
		s := c.Was.State(name)
		return s == nil || !slices.ContainsFunc(c.Was.SourcesOf(s.Paths), mayHaveExpired) || c.wasDerived(s)
	})
	all := slices.Concat(c.losingColumns(r), plandiff.RebuildNames(&c.Was, &c.Was, replaced))
	slices.Sort(all)
	return slices.Compact(all)
}

// wasDerived reports whether a state of the previous pipeline only repeats what another state or a destination holds.
func (c *Change) wasDerived(s *plan.StateDefinition) bool {
	name := s.Schema.Name
	if s.IndexOf != "" || c.Was.Roles.IsCompanion(name) || c.Was.Roles.Is(name, plan.RoleSink) {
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

// losingColumns names the views, sinks and states that keep their rows, but not all of their columns.
func (c *Change) losingColumns(r *plandiff.Resolution) []string {
	var states []string
	for _, w := range r.Rewrites {
		if name := w.Is.Rows.Name; w.DeletesColumns() && !r.Roles.Is(name, plan.RoleSink) {
			states = append(states, name)
		}
	}
	return plandiff.RebuildNames(&c.Is, &c.Is, states)
}

// CheckKeepsColumns refuses a change that deletes the values of a column. It is for a process that may have an older
// version of the pipeline, from before the column was added.
func (c *Change) CheckKeepsColumns(r *plandiff.Resolution) error {
	names := c.losingColumns(r)
	if len(names) == 0 {
		return nil
	}
	accepting := route{Decisions: plandiff.Decisions{Accept: true}, resolved: r, fills: new(fillplan.Plan)}
	return phrase.NewError(batch.Permanent, batch.CodePlanChanged, "open",
		fmt.Errorf("this version lacks stored columns of %s, and would delete their values", strings.Join(names, ", ")),
		phrase.Of("use the version that has them; or, to delete them, %s", c.advise(accepting)))
}
