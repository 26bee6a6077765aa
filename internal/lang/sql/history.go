package sql

import (
	"github.com/tridentd/tridentd/internal/compile/lower"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlquery"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/upgrade/queries"
)

// historyOf describes how a bound query relates to the plans that a store may have for it.
func (s *script) historyOf(q *query) plan.QueryHistory {
	bound := q.Bound
	h := plan.QueryHistory{Name: q.Name, Query: lower.Fingerprint(bound.Root), Constructs: bound.Constructs}
	h.Equivalents = func() []string {
		s.rebinding.Lock()
		defer s.rebinding.Unlock()
		digests := digestsOf(bound)
		if bound.WithCopies != nil && bound.WithCopies() != nil {
			digests = append(digests, digestsOf(bound.WithCopies())...)
		}
		return digests
	}
	return h
}

func digestsOf(bound *sqlquery.Query) []string {
	digests := []string{lower.Fingerprint(bound.Root)}
	if bound.ForSplit != nil {
		digests = append(digests, lower.Fingerprint(bound.ForSplit.Root))
	}
	return digests
}

// Correct implements pipeline.Computation.
func (s *script) Correct(pl *plan.Plan) {
	for _, q := range s.queries {
		h := q.history
		h.Views = q.Bound.Views
		if q.root != nil {
			h.Outlives = s.outlives(q)
			h.AfterEdit = s.afterEdit(q)
		}
		pl.QueryHistory = append(pl.QueryHistory, h)
	}
	pl.FindFaults = queries.FindFaults
	s.describeValues(pl)
	s.completeDedups(pl)
	s.describeFollowing(pl)
	s.planTombstones(pl)
	pl.MaxStaleness = s.maxStaleness
	pl.ViewTimeouts = s.viewTimeouts
}
