package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/plan"
)

// An edit that leaves a query's operators alone is filled from their states. If the planner has since learned better
// operators, a new plan would need the input again, and that of a stream may be gone. Such a query is therefore planned
// by the earlier rules, until the user rebuilds it.

// afterEdit returns plan.QueryHistory.AfterEdit.
func (s *script) afterEdit(q *query) func(plan.QueryPlan, []plan.QueryPlan) (plan.QueryPlan, bool) {
	return func(stored plan.QueryPlan, layers []plan.QueryPlan) (_ plan.QueryPlan, ok bool) {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		earlier := &script{functions: s.functions, layers: newLayers(layers), ages: map[string]algebra.Age{}}
		was, err := earlier.decodePlan(stored.Plan, nil)
		if err != nil {
			return plan.QueryPlan{}, false
		}
		work := s.surveyor.Query(was)
		ofStreams := work.Without(s.workOfViews(was)).Only(hasState).Only(isOfStream)
		if len(ofStreams) == 0 || s.newPlanHas(q, ofStreams) {
			return plan.QueryPlan{}, false
		}
		for _, view := range q.Bound.Views {
			earlier.ages[view] = algebra.BeforeSeeks
		}
		root, err := earlier.planTree(q.Bound.Root, q.Bound.IDs.Fork(), algebra.BeforeSeeks, nil)
		if err != nil || !s.continues(root, work) || !hasAllLayers(layers, root) {
			return plan.QueryPlan{}, false
		}
		root.KeepsOrder = !q.sink
		encoded, err := algebra.Marshal(root)
		return plan.QueryPlan{Name: q.Name, Query: q.history.Query, Plan: encoded}, err == nil
	}
}

// newPlanHas reports whether the present rules arrive at some work.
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
