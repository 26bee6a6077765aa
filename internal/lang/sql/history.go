package sql

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/plan"
)

// historyOf relates a bound query to what earlier releases made of it.
func (s *script) historyOf(q *query) plan.QueryHistory {
	h := plan.QueryHistory{Name: q.Name, Query: lower.Fingerprint(q.Bound.Root)}
	if q.Bound.Uncorrected != nil {
		if old := lower.Fingerprint(q.Bound.Uncorrected.Root); old != h.Query {
			h.Uncorrected, h.Corrections = old, q.Bound.Corrections
		}
	}
	if len(q.Bound.Tolerated) > 0 {
		m := q.Bound.Tolerated[0]
		line, column := s.content.Position(m.Offset)
		cause := fmt.Errorf("line %d, column %d: %s", line, column, m.Msg)
		h.Mistake = batch.NewError(batch.Permanent, batch.CodeConfiguration, q.label(), cause, m.Hint)
	}
	return h
}

// readsOutdatedView reports whether q reads a view that keeps its stored plan without the corrections. q must then do
// without them too. Otherwise it would compute that view a second time, from input that may be gone, and with other rows.
func (s *script) readsOutdatedView(q *query) bool {
	return slices.ContainsFunc(s.queries, func(view *query) bool {
		return view.history.IsOutdated(view.chosen) && slices.Contains(q.Bound.Views, view.Name)
	})
}

// readsViewWithPartialKeys reports whether q reads a view whose stored plan predates planner.CompleteKeys. q must then do
// without that rule too, so that it shares the view's operators.
func (s *script) readsViewWithPartialKeys(q *query) bool {
	return slices.ContainsFunc(s.queries, func(view *query) bool {
		if view.root == nil || !slices.Contains(q.Bound.Views, view.Name) {
			return false
		}
		_, partial := planner.CompleteKeys(view.root)
		return partial
	})
}

// Correct implements pipeline.Computation.
func (s *script) Correct(pl *plan.Plan) {
	for _, q := range s.queries {
		pl.QueryHistory = append(pl.QueryHistory, q.history)
	}
	s.describeValues(pl)
}

// warnOfTolerated warns of the mistakes with which a query runs only in a store that has it already.
func (s *script) warnOfTolerated(q *query) {
	for _, m := range q.Bound.Tolerated {
		s.binder.Warn("%s runs only in a store that has it already, because in line %d, %s; %s",
			q.label(), s.pos(m.Offset).Line, m.Msg, m.Hint)
	}
}
