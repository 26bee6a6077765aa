package plandiff

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
)

// restore is takeOver for predecessors that a retired view has left in the store. The user must accept them if they have
// missed input, or if the view returns with another query.
func (s *succession) restore(v *plan.RetiredView, next *plan.Successor, old, names []string) bool {
	hasRun := func(producer string) bool { return !slices.Contains(s.restored, producer) }
	hasMissed := v.HasMissed || !v.IsCurrent && slices.ContainsFunc(next.Input.Appenders, hasRun)
	needsAccept := hasMissed || v.Query.Query != s.is.Query(next.Query).Query
	mayLackUpdates := next.Input.Updaters != nil && !v.IsCurrent
	if needsAccept && !s.mayAccept(next) || mayLackUpdates || slices.ContainsFunc(old, func(name string) bool { return !s.holds(name) }) {
		return false
	}
	logical, sources := s.was.Logical, s.d.Sources
	s.was.Logical = v.Logical
	s.d.Sources = v.SourcesAfter(sources)
	s.declareRetired(v, old)
	isKept := s.continueStates(next, old, names, hasMissed)
	s.was.Logical = logical
	s.d.Sources = sources
	if !isKept || !slices.Equal(old, names) {
		s.was.States = slices.DeleteFunc(s.was.States, func(was plan.StateDefinition) bool {
			return slices.Contains(old, s.roles.Owner(was.Schema.Name))
		})
	}
	if isKept {
		s.restored = append(s.restored, names...)
	}
	if isKept && hasMissed {
		s.out.Returned = append(s.out.Returned, names...)
	}
	return isKept
}

// declareRetired adds some states of a retired view to the previous definition, with their companions.
func (s *succession) declareRetired(v *plan.RetiredView, owners []string) {
	for _, def := range v.States {
		for _, owner := range owners {
			i := slices.IndexFunc(withCompanions, func(role plan.Role) bool { return role.Of(owner) == def.Schema.Name })
			if i < 0 {
				continue
			}
			if role := withCompanions[i]; role.IsCompanion() { // the store has no role for a copy that it does not keep
				s.roles[def.Schema.Name] = plan.Identity{Role: role, Owner: owner}
			}
			def.Paths = slices.Clone(def.Paths)
			for n := range def.Paths {
				def.Paths[n].Source = s.d.Sources[def.Paths[n].Source]
			}
			s.was.States = append(s.was.States, def)
		}
	}
}

// servesRetired reports whether an operator must keep its rows for a view that is retired after the change.
func (r *resolver) servesRetired(operator string) bool {
	isServed := func(q plan.QueryPlan) bool {
		if r.is.Query(q.Name) != nil || r.leaves(q.Name) || !slices.Contains(joinsOf(&r.was, q.Name), operator) {
			return false
		}
		isRenamed := slices.ContainsFunc(r.is.Successors, func(next plan.Successor) bool { return next.OldQuery == q.Name })
		return !isRenamed && (r.was.RetiredView(q.Name) != nil || r.was.StreamQueries()[q.Name])
	}
	return slices.ContainsFunc(r.was.Queries, isServed) ||
		slices.ContainsFunc(r.was.Retired, func(v plan.RetiredView) bool { return isServed(v.Query) })
}

// isInherited reports whether a successor or a retired view may need the rows of a stored state.
func (r *resolver) isInherited(name string) bool {
	owner := r.roles.Owner(name)
	succeeds := func(next plan.Successor) bool { return slices.Contains(next.OldStates, owner) }
	return slices.ContainsFunc(r.is.Successors, succeeds) || r.servesRetired(owner)
}
