package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// An edit that leaves a query's operators alone is filled from their states. If the planner has since learned better
// operators, or the hints have changed, a new plan would need the input again, and that of a stream may be gone. Such a
// query is therefore planned as it was before, until the user rebuilds it.

// afterEdit returns plan.QueryHistory.AfterEdit.
func (s *script) afterEdit(q *query) func(plan.QueryPlan, []plan.QueryPlan) (plan.QueryPlan, bool) {
	return func(stored plan.QueryPlan, layers []plan.QueryPlan) (_ plan.QueryPlan, ok bool) {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		was, err := s.emptyOn(layers).decodePlan(stored.Plan, nil)
		if err != nil {
			return plan.QueryPlan{}, false
		}
		work := s.surveyor.Query(was)
		ofStreams := work.Without(s.workOfViews(was)).Only(hasState).Only(isOfStream)
		if len(ofStreams) == 0 || s.newPlanHas(q, ofStreams) {
			return plan.QueryPlan{}, false
		}
		hints := algebra.StoredHints(stored.Plan)
		for _, bound := range correctBindings(q.Bound) {
			digest := lower.Fingerprint(bound.Root)
			if digest == stored.Query { // the query is rebuilt, and not edited
				break
			}
			for age := range algebra.BeforeSeeks + 1 {
				root, err := s.emptyOn(layers).planWithViews(bound, age, hints)
				if err != nil || !s.continues(root, work) || !hasAllLayers(layers, root) {
					continue
				}
				root.KeepsOrder = !q.sink
				root.SinkKey = q.sinkKey
				root.Hints = hints
				encoded, err := algebra.Marshal(root)
				return plan.QueryPlan{Name: q.Name, Query: digest, Plan: encoded}, err == nil
			}
		}
		return plan.QueryPlan{}, false
	}
}

// emptyOn returns a script that has the layers of a store, and has planned nothing.
func (s *script) emptyOn(layers []plan.QueryPlan) *script {
	return &script{
		functions: s.functions, layers: newLayers(layers),
		ages: map[string]algebra.Age{}, hints: map[string]algebra.Hints{},
	}
}

// correctBindings returns a query, and its earlier bindings that differ only in their cost.
func correctBindings(q *sqlquery.Query) []*sqlquery.Query {
	all := []*sqlquery.Query{q}
	if q.Uncorrected == nil {
		return all
	}
	for _, old := range q.Uncorrected() {
		if sqlexpr.ChangeOnlyCosts(old.Lacks) {
			all = append(all, old)
		}
	}
	return all
}

// planWithViews plans a query, and gives the same age and hints to the views that it reads.
func (s *script) planWithViews(bound *sqlquery.Query, age algebra.Age, hints algebra.Hints) (*algebra.Node, error) {
	for _, view := range bound.Views {
		s.ages[view] = age
		s.hints[view] = hints
	}
	return s.planTree(bound.Root, bound.IDs.Fork(), age, hints)
}

// newPlanHas reports whether planning the query with the current rules gives a plan that includes the given work.
func (s *script) newPlanHas(q *query, work lower.Work) bool {
	root, err := s.planTree(q.Bound.Root, q.Bound.IDs.Fork(), 0, s.hints[q.Name])
	return err == nil && len(work.Without(s.surveyor.Query(root))) == 0
}

// continues reports whether a plan has all states of a stored one, and reads no other materialized views.
func (s *script) continues(root *algebra.Node, stored lower.Work) bool {
	dropsState := stored.Without(s.surveyor.Query(root)).Has(hasState)
	return !dropsState && len(s.workOfViews(root).Without(stored)) == 0
}

// workOfViews returns what a plan shares with the materialized views that it reads.
func (s *script) workOfViews(root *algebra.Node) lower.Work {
	all := lower.Work{}
	for _, view := range algebra.MaterializedViews(root) {
		maps.Copy(all, s.surveyor.ForReaders(view))
	}
	return all
}

// hasAllLayers reports whether a store has the layers that a plan refers to.
func hasAllLayers(stored []plan.QueryPlan, root *algebra.Node) bool {
	for _, ref := range root.References() {
		if !slices.ContainsFunc(stored, func(l plan.QueryPlan) bool { return l.Query == ref.Layer.Digest }) {
			return false
		}
	}
	return true
}
