package sql

import (
	"cmp"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// This file says why a query cannot work in event time. It names what the user has written, never an operator.

// refusal is a message about a part of a query.
type refusal struct {
	at            int // 0 if it is unknown
	cause, remedy string
}

// hasEmit reports whether a query has the option emit, or implies it.
func (q *query) hasEmit() bool { return q.Bound.Root.Final || q.Bound.Root.Updates }

// reportNotFinal reports an error of the planner for a query with the option emit.
func (s *script) reportNotFinal(q *query, err error) {
	var r refusal
	if notFinal, ok := errors.AsType[*planner.NotFinalError](err); ok {
		r = describeNotFinal(notFinal)
	} else if clock, ok := errors.AsType[*planner.ClockError](err); ok {
		r = describeClock(clock.Clock)
	} else if errors.Is(err, planner.ErrRecursive) {
		r = refusal{cause: "it has WITH RECURSIVE", remedy: "for a fixed depth, write a join for each level"}
	} else {
		s.reportUnplanned(q, err)
		return
	}
	goal := "emit final rows"
	if q.Bound.Root.Updates {
		goal = "show open windows"
	}
	s.Add(s.pos(cmp.Or(r.at, q.At)), r.remedy+"; or "+q.withoutEmit(), "%s cannot %s: %s", q.label(), goal, r.cause)
}

// withoutEmit says how a query can do without the option emit.
func (q *query) withoutEmit() string {
	if q.canOnlyAppend() {
		return "replace the option emit with changes.op = 'op'"
	}
	return "remove the option emit"
}

// finalAlternative returns the end of the hint for a sink whose rows can change although it can only append.
func (q *query) finalAlternative() string {
	if q.Bound.Root.Updates {
		return ". To write each window once, when it closes, set emit = 'final'"
	}
	if q.notFinal == nil {
		return ""
	}
	r := describeNotFinal(q.notFinal)
	return ". Its rows are not final because " + r.cause + ": " + r.remedy
}

// describeNotFinal says why a step cannot work in event time, and what to write instead.
func describeNotFinal(e *planner.NotFinalError) refusal {
	n := e.Step
	switch {
	case n.Op == algebra.Table:
		return refusal{mentionOf(n), "the rows of table " + n.Name + " can change", "read a stream, and " + lookUpTable}
	case n.Op == algebra.Shared:
		return refusal{mentionOf(n), "it repeats a large subquery", "move that into a materialized view with emit = 'final'"}
	case n.IsInput() && planner.ShowsOpenWindows(n):
		return refusal{mentionOf(n), "view " + n.Name + " shows open windows", "move its query into a plain view, and read that in both"}
	case n.IsInput():
		return refusal{mentionOf(n), "the rows of view " + n.Name + " can change", "add emit = 'final' to it, or " + lookUpTable}
	}
	if clock := clockOf(n); clock != nil {
		return describeClock(clock)
	}
	if n.Op == algebra.Single {
		return refusal{e.Written.At, e.Written.Text + " has rows that come from no stream", "write the constants as expressions, or with unnest()"}
	}
	lack, remedy := describeOperator(n, e.Written.Kind)
	return refusal{e.Written.At, e.Written.Text + " " + lack, remedy}
}

// mentionOf returns the offset of the name of an input in FROM, or 0.
func mentionOf(input *algebra.Node) int {
	if len(input.Mentions) == 0 {
		return 0
	}
	return input.Mentions[len(input.Mentions)-1]
}

// clockOf returns the first use of the clock in a node, or nil.
func clockOf(n *algebra.Node) *scalar.Expr {
	for _, x := range n.Expressions() {
		if clock := sqlfunc.FindClock(x); clock != nil {
			return clock
		}
	}
	return nil
}

func describeClock(clock *scalar.Expr) refusal {
	return refusal{clock.At, clock.Text + " reads the clock", "use the event time instead, or move it to the query that reads the results"}
}

func aggregatesSessions(n *algebra.Node) bool { return n.Op == algebra.Aggregate && n.Windows.Gap > 0 }

// The searches for aggregates over sessions: all, and those that compute a window function.
var (
	sessionAggregates = &algebra.Search{Matches: aggregatesSessions}
	framesOfSessions  = &algebra.Search{Matches: func(n *algebra.Node) bool {
		return aggregatesSessions(n) && n.Written != nil && n.Written.Kind == algebra.WindowFunction
	}}
)

// The parts of several messages.
const (
	selectWindow   = "select the window_start of tumble() or hop() over the event time"
	endOfSession   = "would have to keep its rows until their session ends"
	bySessionKeys  = "GROUP BY the session's start and exactly the columns of its PARTITION BY"
	groupBySession = bySessionKeys + ", and list the rows with array_agg() if you need them"
)

// describeOperator says what an operator lacks. kind is that of its construct.
func describeOperator(n *algebra.Node, kind algebra.ConstructKind) (lack, remedy string) {
	if slices.ContainsFunc(n.In, func(in *algebra.Node) bool { return !timedStreams.Finds(in) }) {
		return "reads rows without an event time", "add the option event_time to each stream"
	}
	if slices.ContainsFunc(n.In, framesOfSessions.Finds) {
		return endOfSession, groupBySession
	}
	if slices.ContainsFunc(n.In, sessionAggregates.Finds) {
		return "reads sessions, which can last any time", "write the sessions to a sink, and read that as a stream"
	}
	if session, start := sessionAmong(n); session != nil {
		return describeOverSessions(n, kind, session, start)
	}
	const noWindow = "has no window of event time"
	switch kind {
	case algebra.GroupBy, algebra.TotalAggregate:
		return noWindow, groupByWindow
	case algebra.GroupingSets:
		return "can leave out any key", "write a query for each set, " + groupByWindow + " in each, and combine them with UNION ALL"
	case algebra.SelectDistinct:
		return noWindow, selectWindow + ", or " + deduplicate
	case algebra.SetOperation:
		return "compares rows of all times", selectWindow + " on both sides"
	case algebra.DistinctOn:
		return noWindow, "add the window_start of tumble() or hop() over the event time to its list, or " + deduplicate
	case algebra.LimitClause:
		return "counts rows of all times", "filter on row_number() instead, and " + partitionByWindow
	case algebra.RankFunction:
		if n.Op == algebra.Rank && n.Limit == 1 {
			return noWindow, partitionByWindow + ", or " + deduplicate
		}
		return noWindow, partitionByWindow
	case algebra.WindowFunction:
		return "has an order or a frame that does not work in event time",
			"order by the event time, ascending, and use lag() or a frame such as ROWS 9 PRECEDING or " +
				"RANGE interval '1h' PRECEDING, or " + partitionByWindow
	case algebra.SessionStart:
		return "does not go by the event time", "pass it the column that is the stream's event_time"
	case algebra.FromJoin:
		return "has no limit in event time", limitJoin
	case algebra.Subquery:
		if n.Kind == algebra.Anti {
			return "has no limit in event time", "inside NOT EXISTS, " + limitJoin
		}
		return "must keep its rows", "write a join, " + limitJoin + ", and group the pairs by a window if a row has several"
	case algebra.KeyOfSink, algebra.Constants, algebra.UnknownConstruct:
	}
	return "must keep its rows", "move a part of the query into a materialized view with emit = 'final'"
}

// sessionAmong returns the node that computes a session_start() among the keys of an operator, and that key. The node is
// nil if there is none.
func sessionAmong(n *algebra.Node) (session *algebra.Node, start algebra.ID) {
	n.Contains(func(below *algebra.Node) bool {
		isSession := below != n && below.Written != nil && below.Written.Kind == algebra.SessionStart
		if isSession && slices.Contains(n.Keys, below.Into[0].ID) {
			session, start = below, below.Into[0].ID
		}
		return session != nil
	})
	return session, start
}

// describeOverSessions is describeOperator for one that has the start of a session in its key.
func describeOverSessions(n *algebra.Node, kind algebra.ConstructKind, session *algebra.Node, start algebra.ID) (lack, remedy string) {
	keys := slices.Sorted(slices.Values(n.Keys))
	ofSession := slices.Sorted(slices.Values(append(slices.Clip(session.Keys), start)))
	switch {
	case kind != algebra.GroupBy:
		return endOfSession, groupBySession
	case !slices.Equal(keys, ofSession):
		return "has other keys than the sessions", bySessionKeys + ", and compute any expression for those in an earlier subquery"
	case slices.Contains(algebra.ColumnsOf(n.Expressions()...), start):
		return "has an aggregate function that reads the session's start", "use it outside the function, as in max(at) - session_start"
	}
	return "does not directly follow session_start() of a stream's event time",
		"put conditions, joins and lists before session_start(), or a condition into the FILTER of each aggregate function"
}
