package sql

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file implies the option emit = 'final' for sinks.

var timedStreams = &algebra.Search{Matches: func(n *algebra.Node) bool { return n.Op == algebra.Table && n.Time != 0 }}

// canOnlyAppend reports whether a query is a sink that can neither replace a row nor write its changes.
func (q *query) canOnlyAppend() bool {
	connector, _, _ := q.keyOptions()
	upserts := connector == "kafka" || connectors.TraitsOf(connector).Rows == connectors.AsColumns
	writesChanges := slices.ContainsFunc(q.Options, func(o sqlfile.Option) bool { return o.Name() == "changes.op" })
	return q.sink && !upserts && !writesChanges
}

// planOrImplyFinal is planWithKey. It plans a sink again with emit = 'final' if it could not take the rows otherwise.
func (s *script) planOrImplyFinal(q *query, chosen []plan.QueryPlan) error {
	if !q.canOnlyAppend() || q.Bound.Root.Updates || !timedStreams.Finds(q.Bound.Root) {
		return s.planWithKey(q, chosen)
	}
	final := q.Bound.AsFinal()
	err := s.planWithKey(q, chosen) // it can fail for a lookup after rows that change
	if err == nil && (q.root == nil || q.root.AppendOnly()) {
		return nil
	}
	if refusal := s.tryFinal(q); refusal != nil {
		q.notFinal, _ = errors.AsType[*planner.NotFinalError](refusal)
		return err // if that is nil, script.sink refuses the changing rows
	}
	q.Bound = final
	q.root = nil
	return s.plan(q, chosen)
}

// tryFinal returns the error that the planner would have for a query with emit = 'final'.
func (s *script) tryFinal(q *query) error {
	final := q.Bound.AsFinal()
	_, err := s.planTree(final.Root, final.IDs, s.hints[q.Name])
	return err
}
