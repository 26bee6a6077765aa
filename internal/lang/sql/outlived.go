package sql

import (
	"bytes"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file finds each plan.OutlivedPlan. The digest of a query covers all but the unread parts of the materialized
// views below it, so only those views are compared. An earlier planner may have given a view a form that this one never
// arrives at. A copy of a view is therefore up to date if it agrees with a new plan of the reader, or with the view's
// own plan.

// outlivedPlan returns nil if a query can keep its stored plan. fresh is the plan that it would get now.
func (s *script) outlivedPlan(q *query, stored, fresh *algebra.Node) *plan.OutlivedPlan {
	views := algebra.MaterializedViews(stored)
	if len(views)+len(q.Bound.Views) == 0 {
		return nil
	}
	work := s.surveyor.Query(stored)
	obsolete := s.obsoleteWork(q, views, fresh)
	undeclared := obsolete.Only(func(item lower.Item) bool { return item.Table != "" })
	undeclared = undeclared.Without(s.surveyor.Tables(fresh))
	failsNeedlessly := obsolete.Has(canFail) || len(undeclared) > 0
	differs, matters := len(obsolete) > 0, canFail
	if work.Has(isOfStream) { // a new plan needs the input again, which may be gone
		differs = failsNeedlessly || obsolete.Has(s.isReplicated)
		matters = func(item lower.Item) bool { return item.CanFail && item.OfStream } // the edited view needs it anyway
	}
	if !differs && !s.lacksWork(work, fresh, matters) {
		return nil
	}
	return &plan.OutlivedPlan{Name: q.Name, HasOperators: work.Has(hasState), CanFail: failsNeedlessly}
}

// outlives returns plan.QueryHistory.Outlives.
func (s *script) outlives(q *query) func(plan.QueryPlan, []plan.QueryPlan) bool {
	return func(stored plan.QueryPlan, layers []plan.QueryPlan) bool {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		decoder := &script{functions: s.functions, layers: newLayers(layers)}
		root, err := decoder.decodePlan(stored.Plan, nil)
		return err != nil || s.outlivedPlan(q, root, q.root) != nil
	}
}

func canFail(item lower.Item) bool    { return item.CanFail }
func hasState(item lower.Item) bool   { return item.HasState }
func isOfStream(item lower.Item) bool { return item.OfStream }

// isEncodedAs reports whether a new plan is exactly the one that has been chosen for a query.
func (s *script) isEncodedAs(root *algebra.Node, q *query) bool {
	root = root.Copy()
	root.KeepsOrder = !q.sink
	root.SinkKey = q.sinkKey
	root.Hints = s.hints[q.Name]
	encoded, err := algebra.Marshal(root)
	return err == nil && bytes.Equal(encoded, q.chosen.Plan)
}

// obsoleteWork returns what the views in the stored plan of a query compute, and those in the file do not.
func (s *script) obsoleteWork(q *query, stored []*algebra.Node, fresh *algebra.Node) lower.Work {
	obsolete := lower.Work{}
	for _, view := range stored {
		maps.Copy(obsolete, s.surveyor.ForReaders(view))
	}
	obsolete = obsolete.Without(s.surveyor.Query(fresh))
	for _, view := range q.Bound.Views {
		if own := s.currentPlan(view); own != nil && len(obsolete) > 0 {
			obsolete = obsolete.Without(s.surveyor.ForReaders(own))
		}
	}
	return obsolete
}

// lacksWork reports whether a view in a new plan has an item that matters, and that a stored plan does not compute.
func (s *script) lacksWork(stored lower.Work, fresh *algebra.Node, matters func(lower.Item) bool) bool {
	lacks := func(view *algebra.Node) bool { return s.surveyor.ForReaders(view).Without(stored).Has(matters) }
	return slices.ContainsFunc(algebra.MaterializedViews(fresh), func(view *algebra.Node) bool {
		own := s.currentPlan(view.Name)
		return lacks(view) && (own == nil || lacks(own))
	})
}

// currentPlan returns the plan of a view that has been added. It returns nil if the view has no plan.
func (s *script) currentPlan(view string) *algebra.Node {
	for _, q := range s.queries {
		if q.Name == view {
			return q.root
		}
	}
	return nil
}

// isReplicated reports whether an item is the column of a database's table. Its source delivers and checks only the
// columns that the file reads.
func (s *script) isReplicated(item lower.Item) bool {
	return item.Table != "" && connectorOf(s.table(item.Table).Options) == "postgres"
}
