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

// outlivedPlan returns nil if a query can keep its stored plan. fresh has the plans that it could get from this build.
func (s *script) outlivedPlan(q *query, stored *algebra.Node, fresh []*algebra.Node) *plan.OutlivedPlan {
	views := algebra.MaterializedViews(stored)
	if len(views)+len(q.Bound.Views) == 0 {
		return nil
	}
	work := s.surveyor.Query(stored)
	obsolete := s.obsoleteWork(q, views, fresh)
	undeclared := obsolete.Only(func(item lower.Item) bool { return item.Table != "" })
	for _, root := range fresh {
		undeclared = undeclared.Without(s.surveyor.Tables(root))
	}
	o := &plan.OutlivedPlan{
		Name: q.Name, Views: q.Bound.Views, StoredViews: viewNames(stored),
		OfStream:     work.Has(isOfStream),
		HasOperators: work.Has(hasState),
		CanFail:      obsolete.Has(canFail) || len(undeclared) > 0,
		CannotRun:    undeclared.Has(s.isGone),
	}
	differs, matters := len(obsolete) > 0, canFail
	if o.OfStream { // a new plan needs the input again, which may be gone
		differs = o.CanFail || obsolete.Has(s.isReplicated)
		matters = func(item lower.Item) bool { return item.CanFail && item.OfStream } // the edited view needs it anyway
	}
	isComplete := func(root *algebra.Node) bool { return !s.lacksWork(work, root, matters) }
	if !differs && slices.ContainsFunc(fresh, isComplete) {
		return nil
	}
	return o
}

// outlives returns plan.QueryHistory.Outlives.
func (s *script) outlives(q *query) func(plan.QueryPlan, []plan.QueryPlan) bool {
	return func(stored plan.QueryPlan, layers []plan.QueryPlan) bool {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		decoder := &script{functions: s.functions, layers: newLayers(layers)}
		root, err := decoder.decodePlan(stored.Plan, nil)
		return err != nil || s.outlivedPlan(q, root, []*algebra.Node{q.root}) != nil
	}
}

// viewNames lists the materialized views in a plan, at any depth.
func viewNames(root *algebra.Node) (names []string) {
	trees := slices.Clone(root.In)
	for _, l := range layersBelow([]*algebra.Node{root}) {
		trees = append(trees, l.Root)
	}
	for _, tree := range trees {
		tree.Contains(func(n *algebra.Node) bool {
			if n.IsMaterialized() {
				names = append(names, n.Name)
			}
			return false
		})
	}
	return names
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
func (s *script) obsoleteWork(q *query, stored, fresh []*algebra.Node) lower.Work {
	obsolete := lower.Work{}
	for _, view := range stored {
		maps.Copy(obsolete, s.surveyor.ForReaders(view))
	}
	for _, root := range fresh {
		obsolete = obsolete.Without(s.surveyor.Query(root))
	}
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

// currentPlan returns the plan of a view that has been added. It returns nil if the view has no plan, or keeps an
// outlived plan.
func (s *script) currentPlan(view string) *algebra.Node {
	for _, q := range s.queries {
		if q.Name == view && plan.KeepingOf(q.chosen) == "" {
			return q.root
		}
	}
	return nil
}

// isGone reports whether an item is a column that its table no longer has, or decodes as another type.
func (s *script) isGone(item lower.Item) bool {
	for _, c := range s.table(item.Table).Columns {
		if c.Name == item.Column {
			return c.Type.Decoded() != item.Decoded
		}
	}
	return true
}

// isReplicated reports whether an item is the column of a database's table. Its source delivers and checks only the
// columns that the file reads.
func (s *script) isReplicated(item lower.Item) bool {
	return item.Table != "" && connectorOf(s.table(item.Table).Options) == "postgres"
}
