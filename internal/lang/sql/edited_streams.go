package sql

import (
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// An edit that leaves a query's operators alone is filled from their states. If the hints have changed since, a new plan
// would need the input again, and that of a stream may be gone. Such a query is therefore planned with its earlier
// hints, until the user rebuilds it.

// afterEdit returns plan.QueryHistory.AfterEdit.
func (s *script) afterEdit(q *query) func(plan.QueryPlan, []plan.QueryPlan) (plan.QueryPlan, bool) {
	return func(stored plan.QueryPlan, layers []plan.QueryPlan) (_ plan.QueryPlan, ok bool) {
		if q.history.Matches(stored) { // the query is rebuilt, and not edited
			return plan.QueryPlan{}, false
		}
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
		root, err := s.emptyOn(layers).planWithViews(q.Bound, hints)
		if err != nil || !s.continues(root, work) || !hasAllLayers(layers, root) {
			return plan.QueryPlan{}, false
		}
		root.KeepsOrder = !q.sink
		root.SinkKey = q.sinkKey
		root.Hints = hints
		encoded, err := algebra.Marshal(root)
		return plan.QueryPlan{Name: q.Name, Query: q.history.Query, Plan: encoded}, err == nil
	}
}

// emptyOn returns a script that has the layers of a store, and has planned nothing.
func (s *script) emptyOn(layers []plan.QueryPlan) *script {
	return &script{functions: s.functions, layers: newLayers(layers), hints: map[string]algebra.Hints{}}
}

// planWithViews plans a query, and gives the same hints to the views that it reads.
func (s *script) planWithViews(bound *sqlquery.Query, hints algebra.Hints) (*algebra.Node, error) {
	for _, view := range bound.Views {
		s.hints[view] = hints
	}
	return s.planTree(bound.Root, bound.IDs.Fork(), hints)
}

// newPlanHas reports whether planning the query with the current hints gives a plan that includes the given work.
func (s *script) newPlanHas(q *query, work lower.Work) bool {
	root, err := s.planTree(q.Bound.Root, q.Bound.IDs.Fork(), s.hints[q.Name])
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
