package sql

import (
	"cmp"
	"errors"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/humanize"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/connectors"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
)

// This file implies the option emit = 'final' for sinks, and words its refusals.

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
	if !q.canOnlyAppend() || !timedStreams.Finds(q.Bound.Root) {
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
	delete(s.withCopies, q.Name)
	q.Bound = final
	q.root = nil
	return s.plan(q, chosen)
}

// tryFinal returns the error that the planner would have for a query with emit = 'final'.
func (s *script) tryFinal(q *query) error {
	final := q.Bound.AsFinal()
	_, err := s.planTree(final.Root, final.IDs, 0, s.hints[q.Name])
	return err
}

// reportNotFinal reports an error of the planner for a query with emit = 'final'.
func (s *script) reportNotFinal(q *query, err error) {
	at := q.At
	cause, remedy := err.Error(), "leave that out"
	if refusal, ok := errors.AsType[*planner.NotFinalError](err); ok {
		cause, remedy = describeNotFinal(refusal.Step)
		if calls := refusal.Step.Calls; len(calls) > 0 {
			at = cmp.Or(calls[0].At, at)
		}
	} else if !planner.NeedsSplit(err) {
		s.reportUnplanned(q, err)
		return
	}
	s.Add(s.pos(at), remedy+"; or remove the option emit", "%s cannot emit final rows: %s", q.label(), cause)
}

// finalAlternative returns the end of the hint for a sink whose rows can change although it can only append.
func (q *query) finalAlternative() string {
	if q.notFinal == nil {
		return ""
	}
	cause, remedy := describeNotFinal(q.notFinal.Step)
	return ". Its rows are not final because " + cause + ": " + remedy
}

// describeNotFinal says why a step cannot work in event time, and what to write instead.
func describeNotFinal(n *algebra.Node) (cause, remedy string) {
	tables := humanize.And(slices.Sorted(maps.Keys(algebra.ReadColumns(n))))
	switch {
	case n.Op == algebra.Table:
		return "the rows of table " + n.Name + " can change", "read a stream, and " + lookUpTable
	case n.Op == algebra.View:
		return "the rows of view " + n.Name + " can change", "add emit = 'final' to it, or " + lookUpTable
	case n.ReadsClock():
		return "it reads the clock", "compare event times instead"
	case n.Op == algebra.Single:
		return "it has rows that come from no stream", "write the constants as expressions, or with unnest()"
	case n.Op == algebra.Shared:
		return "it repeats a large subquery", "move that into a materialized view with emit = 'final'"
	}
	step, lack, remedy := describeOperator(n)
	for _, in := range n.In {
		if !timedStreams.Finds(in) {
			lack, remedy = "reads rows without an event time", "add the option event_time to each stream"
		}
	}
	return step + " of " + tables + " " + lack, remedy
}

func describeOperator(n *algebra.Node) (step, lack, remedy string) {
	switch {
	case n.Op == algebra.Aggregate && len(n.Calls) == 0:
		return "the DISTINCT or GROUP BY", "has no window of event time", groupByWindow + ", or " + deduplicate
	case n.Op == algebra.Aggregate:
		return "the aggregate", "has no window of event time", groupByWindow
	case n.Op == algebra.Rank && n.Limit == 1:
		return "the ranking", "has no window of event time", partitionByWindow + ", or " + deduplicate
	case n.Op == algebra.Rank:
		return "the ranking", "has no window of event time", partitionByWindow
	case n.Op == algebra.Over:
		return "the window function", "does not look back in event time", orderByTime + ", or " + partitionByWindow
	case n.Op == algebra.Join && n.Kind != algebra.Semi:
		return "the join", "has no limit in event time", limitJoin
	}
	return "the subquery", "must keep its rows", "if a row has at most one match, write a join, and " + limitJoin
}
