package sql

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
)

// reportNotUpdating reports why a query cannot show open windows, or cannot read a view that does.
func (s *script) reportNotUpdating(q *query, e *planner.UpdatesError) {
	var r refusal
	switch {
	case e.Problem == planner.LacksTiming:
		r = refusal{
			e.Written.At, "window_timing() needs a GROUP BY of windows that can change",
			"group by a window or a session, and set emit = 'updates' or allowed_lateness; or remove the call",
		}
	case e.Problem == planner.LacksWindows:
		r = q.describeLackOfWindows(e)
	case e.Problem == planner.EmitsOnce:
		r = describeLateRows(e)
	case e.Written.Kind == algebra.KeyOfSink:
		r = refusal{
			cause:  "its key is not known to identify a window's row",
			remedy: "select a window bound and all other columns of GROUP BY, and include them in any key that you name",
		}
	default:
		r = q.describeStepAfterWindows(e)
	}
	goal := "be maintained"
	if e.Problem == planner.EmitsOnce {
		goal = "have allowed_lateness"
	} else if q.Bound.Root.Updates {
		goal = "show open windows"
	}
	s.Add(s.pos(cmp.Or(r.at, q.At)), r.remedy, "%s cannot %s: %s", q.label(), goal, r.cause)
}

// describeLateRows says why a late row cannot reach the windows of a query.
func describeLateRows(e *planner.UpdatesError) refusal {
	const replace = "replace allowed_lateness with emit = 'updates'"
	const remedy = replace + ", which keeps any stored rows, and give the tables a longer lateness to wait for such rows"
	switch n := e.Step; {
	case !n.IsInput():
		return refusal{e.Written.At, e.Written.Text + " emits each result once, so a late row could not correct it", remedy}
	case planner.ShowsOpenWindows(n):
		return refusal{mentionOf(n), "view " + n.Name + " closes its windows sooner", replace + ", and set it in that view"}
	default:
		return refusal{mentionOf(n), "view " + n.Name + " emits each result once, so a late row could not correct it", remedy}
	}
}

func (q *query) describeLackOfWindows(e *planner.UpdatesError) refusal {
	n := e.Step
	switch {
	case !q.Bound.Root.Updates:
		return refusal{
			cause:  "it combines open windows with rows that never expire",
			remedy: "combine them when you read them, in a plain CREATE VIEW over materialized views",
		}
	case n.Op == algebra.View || n.Op == algebra.Reference:
		return refusal{
			mentionOf(n), "view " + n.Name + " does not have emit = 'updates'",
			"add that option to it, or read a plain view with its query",
		}
	}
	return refusal{mentionOf(n), "it has rows that no GROUP BY of windows has aggregated", groupByWindow + "; or " + q.withoutEmit()}
}

func (q *query) describeStepAfterWindows(e *planner.UpdatesError) refusal {
	written := e.Written
	if e.Step.Finds != "" {
		written = algebra.Construct{Kind: algebra.FromJoin, Text: "the lookup", At: e.Step.Mentions[0]}
	}
	r := refusal{at: written.At, cause: written.Text + " reads the results of windows, which only conditions, expressions, and totals or rankings by window can do"}
	r.remedy = "keep the windows in a materialized view with emit = 'updates', and put this step in a plain CREATE VIEW or in the query that reads it"
	if view := firstOpenView(e.Step); view != nil {
		r.cause = written.Text + " reads view " + view.Name + ", which forgets its windows"
		r.remedy = "put it in a plain CREATE VIEW or in the query that reads " + view.Name + ", or compute it from the stream"
	}
	switch {
	case e.Step.ReadsClock():
		r.at = clockOf(e.Step).At
		r.cause = "it compares the results of windows with the clock"
	case e.Step.Op == algebra.Aggregate && written.Kind == algebra.GroupBy:
		r.remedy += "; or add window_start or window_end to its GROUP BY"
	case written.Kind == algebra.RankFunction:
		r.remedy += "; or partition it by window_start or window_end, and keep at most 10,000 ranks with a condition such as rank <= 10"
	case written.Kind == algebra.FromJoin && firstOpenView(e.Step) == nil:
		r.remedy += "; or, before the GROUP BY, " + lookUpTable
	case q.Bound.Root.Updates && firstOpenView(e.Step) == nil:
		r.remedy += "; or set emit = 'final' to get closed windows"
	}
	return r
}

// firstOpenView returns the first view below a node that shows open windows, or nil.
func firstOpenView(n *algebra.Node) *algebra.Node {
	views := algebra.MaterializedViews(n)
	if i := slices.IndexFunc(views, planner.ShowsOpenWindows); i >= 0 {
		return views[i]
	}
	return nil
}
