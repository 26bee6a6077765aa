package sql

import (
	"fmt"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// historyOf describes how a bound query relates to the plans that earlier releases stored for it.
func (s *script) historyOf(q *query) plan.QueryHistory {
	h := plan.QueryHistory{Name: q.Name, Query: lower.Fingerprint(q.Bound.Root)}
	earlier := s.earlierForms(q.Bound)
	h.Earlier = func(stored plan.QueryPlan) (corrections []string, ok bool) {
		lacking, ok := earlier(stored)
		for _, name := range lacking {
			if sqlexpr.ChangesResults(name) {
				corrections = append(corrections, name)
			}
		}
		return corrections, ok
	}
	if len(q.Bound.Tolerated) > 0 {
		m := q.Bound.Tolerated[0]
		line, column := s.content.Position(m.Offset)
		cause := fmt.Errorf("line %d, column %d: %s", line, column, m.Msg)
		h.Mistake = batch.NewError(batch.Permanent, batch.CodeConfiguration, q.label(), cause, m.Hint)
		h.Reason = m.Msg + "; " + m.Hint
	}
	return h
}

// earlierForms returns a function that finds the binding which matches a stored query, and returns that binding's
// sqlquery.Query.Lacks.
func (s *script) earlierForms(bound *sqlquery.Query) func(plan.QueryPlan) ([]string, bool) {
	digests := map[*sqlquery.Query]string{}
	find := func(q *sqlquery.Query, digest string) (lacking []string, ok bool) {
		for form := range q.Bindings { // of equal digests, the newest counts
			if digests[form] == "" {
				digests[form] = lower.Fingerprint(form.Root)
			}
			if digests[form] == digest {
				return form.Lacks, true
			}
		}
		return nil, false
	}
	return func(stored plan.QueryPlan) (lacking []string, ok bool) {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		lacking, ok = find(bound, stored.Query)
		if ok || bound.WithCopies == nil || algebra.HasLayers(stored.Plan) || bound.WithCopies() == nil {
			return lacking, ok
		}
		return find(bound.WithCopies(), stored.Query)
	}
}

// bindingToPlan returns the binding of a query that has no stored plan. If it reads a view whose stored plan lacks
// corrections, it must do without them too. Otherwise it would compute that view a second time, from input that may be
// gone, and with other rows.
func (s *script) bindingToPlan(q *query) *sqlquery.Query {
	var lacking []string
	for _, view := range q.Bound.Views {
		lacking = append(lacking, s.lacking[view]...)
	}
	for bound := range q.Bound.Bindings {
		applies := func(correction string) bool { return !slices.Contains(bound.Lacks, correction) }
		if !slices.ContainsFunc(lacking, applies) {
			return bound
		}
	}
	return q.Bound
}

// plansAt plans each binding of a query with the rules of an age, and leaves out those that the planner refuses.
func (s *script) plansAt(q *query, age algebra.Age) iter.Seq[*algebra.Node] {
	return func(yield func(*algebra.Node) bool) {
		for bound := range q.Bound.Bindings {
			if root, err := s.planTree(bound.Root, bound.IDs.Fork(), age, s.hints[q.Name]); err == nil && !yield(root) {
				return
			}
		}
	}
}

// retracePlan plans a query at rising ages until it arrives at the stored plan. It returns that age, or else the oldest.
// It also returns the plans that it has tried, and sets q.retraced.
func (s *script) retracePlan(q *query, stored *algebra.Node, oldest algebra.Age) (_ algebra.Age, tried []*algebra.Node) {
	wanted := lower.Fingerprint(stored)
	for age := range oldest + 1 {
		for root := range s.plansAt(q, age) {
			tried = append(tried, root)
			if lower.Fingerprint(root) == wanted {
				q.retraced = root
				return age, tried
			}
		}
	}
	return oldest, tried
}

// Correct implements pipeline.Computation.
func (s *script) Correct(pl *plan.Plan) {
	for _, q := range slices.Concat(s.queries, s.stopped) {
		h := q.history
		h.Views = q.Bound.Views
		if q.root != nil {
			h.Outlives = s.outlives(q)
			h.AfterEdit = s.afterEdit(q)
		}
		pl.QueryHistory = append(pl.QueryHistory, h)
	}
	s.describeValues(pl)
	s.completeDedups(pl)
	s.describeFollowing(pl)
	s.planTombstones(pl)
	pl.MaxStaleness = s.maxStaleness
	pl.ViewTimeouts = s.viewTimeouts
}

// warnOfTolerated warns of the mistakes in a query that are accepted only if the store already has the query.
func (s *script) warnOfTolerated(q *query) {
	for _, m := range q.Bound.Tolerated {
		s.binder.Warn("%s runs only in a store that has it already, because in line %d, %s; %s",
			q.label(), s.pos(m.Offset).Line, m.Msg, m.Hint)
	}
}
