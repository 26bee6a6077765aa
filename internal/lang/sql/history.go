package sql

import (
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
)

// historyOf relates a bound query to what earlier releases made of it.
func (s *script) historyOf(q *query) plan.QueryHistory {
	h := plan.QueryHistory{Name: q.Name, Query: lower.Fingerprint(q.Bound.Root)}
	h.Uncorrected = map[string][]string{}
	for _, old := range slices.Backward(q.Bound.Uncorrected) { // of equal digests, the newest counts
		if digest := lower.Fingerprint(old.Root); digest != h.Query {
			h.Uncorrected[digest] = old.Lacks
		}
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

// bindingToPlan returns the binding of a query that has no stored plan. If it reads a view whose stored plan lacks
// corrections, it must do without them too. Otherwise it would compute that view a second time, from input that may be
// gone, and with other rows.
func (s *script) bindingToPlan(q *query) *sqlquery.Query {
	var lacking []string
	for _, view := range s.queries {
		if slices.Contains(q.Bound.Views, view.Name) {
			lacking = append(lacking, view.history.Uncorrected[view.chosen.Query]...)
		}
	}
	for _, bound := range q.bindings() {
		applies := func(correction string) bool { return !slices.Contains(bound.Lacks, correction) }
		if !slices.ContainsFunc(lacking, applies) {
			return bound
		}
	}
	return q.Bound
}

// bindings lists the query as this release and the earlier ones bind it.
func (q *query) bindings() []*sqlquery.Query {
	return append([]*sqlquery.Query{q.Bound}, q.Bound.Uncorrected...)
}

// frozenViews returns the ages of the stored plans of the views that q reads. q must plan those views with the rules of
// their ages. Otherwise it would compute them a second time, from input that may be gone.
func (s *script) frozenViews(q *query) map[string]algebra.Age {
	frozen := map[string]algebra.Age{}
	for _, view := range s.queries {
		if view.stored && slices.Contains(q.Bound.Views, view.Name) {
			frozen[view.Name] = view.age
		}
	}
	return frozen
}

// retracePlan plans a query at rising ages until it arrives at the stored plan. It returns that age, or else the oldest,
// and the spellings of the expressions that it has met.
func (s *script) retracePlan(q *query, stored *algebra.Node) (algebra.Age, lower.Spellings) {
	wanted := lower.Fingerprint(stored)
	spellings := lower.Spellings{}
	for age := range algebra.OldestAge + 1 {
		for _, bound := range q.bindings() {
			root, err := s.planAnew(q, bound, age)
			if err != nil {
				continue
			}
			spellings.Add(root)
			if lower.Fingerprint(root) == wanted {
				return age, spellings
			}
		}
	}
	return algebra.OldestAge, spellings
}

// Correct implements pipeline.Computation.
func (s *script) Correct(pl *plan.Plan) {
	for _, q := range s.queries {
		pl.QueryHistory = append(pl.QueryHistory, q.history)
	}
	s.describeValues(pl)
	s.describeFollowing(pl)
	s.planTombstones(pl)
	pl.MaxStaleness = s.maxStaleness
}

// warnOfTolerated warns of the mistakes with which a query runs only in a store that has it already.
func (s *script) warnOfTolerated(q *query) {
	for _, m := range q.Bound.Tolerated {
		s.binder.Warn("%s runs only in a store that has it already, because in line %d, %s; %s",
			q.label(), s.pos(m.Offset).Line, m.Msg, m.Hint)
	}
}
