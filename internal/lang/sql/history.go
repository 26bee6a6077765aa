package sql

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/lower"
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

// frozenViews returns the views that q reads, and whose stored plans lack rules that the planner has got since. q must
// plan those views without the rules too. Otherwise it would compute them a second time, from input that may be gone.
func (s *script) frozenViews(q *query) map[string]bool {
	frozen := map[string]bool{}
	for _, view := range s.queries {
		if view.stored && slices.Contains(q.Bound.Views, view.Name) && s.predatesRules(view) {
			frozen[view.Name] = true
		}
	}
	return frozen
}

// predatesRules reports whether the stored plan of a view differs from the one that the view would get now.
func (s *script) predatesRules(view *query) bool {
	if view.predates == nil {
		bound := view.Bound
		if view.history.IsOutdated(view.chosen) {
			bound = view.Bound.Uncorrected
		}
		root, err := s.planAnew(view, bound)
		view.predates = new(err != nil || lower.Fingerprint(root) != lower.Fingerprint(view.root))
	}
	return *view.predates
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
