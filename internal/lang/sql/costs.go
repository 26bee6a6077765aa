package sql

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/plan"
)

// describeCosts sets the Costs and the Methods of the views and sinks.
func (s *script) describeCosts(o *plan.Outline) {
	s.rebinding.Lock()
	defer s.rebinding.Unlock()
	assessor := planner.NewAssessor(s.declaredHints)
	for _, q := range s.queries {
		r := o.Relation(cmp.Or(q.partOf, q.Query).Name)
		found := assessor.Assess(cmp.Or(q.retraced, q.root))
		r.Methods.Pairings += found.Pairings
		r.Methods.Shortcuts += found.Shortcuts
		for _, step := range found.Costs {
			c := wordCost(step)
			c.Line = s.pos(cmp.Or(step.At, q.At)).Line
			if !slices.Contains(r.Costs, c) {
				r.Costs = append(r.Costs, c)
			}
		}
		slices.SortStableFunc(r.Costs, func(a, b plan.Cost) int { return cmp.Compare(a.Line, b.Line) })
	}
}

func wordCost(c planner.Cost) plan.Cost {
	words := costWords[c.Kind]
	text := words.step
	if len(c.Inputs) > 0 {
		text += " over " + phrase.And(c.Inputs)
	}
	text += " " + words.does
	if c.Keyed {
		text += words.ifKeyed
	}
	remedy := words.remedy
	if c.Keyed && c.Kind == planner.TestedPairs {
		remedy = "if the key identifies the rows of one side, declare it UNIQUE; otherwise " + remedy
	}
	return plan.Cost{Text: text, Remedy: remedy}
}

var costWords = map[planner.CostKind]struct{ step, does, ifKeyed, remedy string }{
	planner.CrossJoin: {
		step: "the join", does: "pairs each row with all rows of the other side",
		remedy: "add an equality; if a side has only one row, select that by its key or with LIMIT 1",
	},
	planner.TestedPairs: {
		step: "the join", does: "tests each changed row against all rows of the other side", ifKeyed: " with the same key",
		remedy: "compare a value of each side with = or, for tables with primary keys, BETWEEN; " +
			"for an array, a document or a prefix, list its parts with CROSS JOIN unnest(...) or the like, " +
			"and join on those (a part that repeats then matches each time)",
	},
	planner.OpenRange: {
		step: "the join", does: "pairs each row with all earlier or later rows", ifKeyed: " with the same key",
		remedy: "limit the range at both ends, or count and sum with a window function; " +
			"for the nearest row, ORDER BY the compared column with LIMIT 1",
	},
	planner.CommonKey: {
		step: "the join", does: "has a key that many rows of both sides share, and pairs them all",
		remedy: "add an equality, or first group one side by the key",
	},
	planner.FanOut: {
		step: "the join", does: "pairs its matches with all those of an earlier join",
		remedy: "aggregate each table in its own subquery, and join the results",
	},
	planner.RowNumbers: {
		step: "the frame or join", does: "goes by row numbers, so an insert or a delete recomputes all later rows",
		remedy: "use lag and lead, or frames that start or end at CURRENT ROW",
	},
	planner.WideFrame: {
		step: "the window function", does: "pairs each row with all rows of its frame",
		remedy: "limit the frame at both ends, or let it start or end at CURRENT ROW without EXCLUDE",
	},
	planner.RunningValue: {
		step: "the window function", does: "reads all rows after a changed one", ifKeyed: " in its partition",
		remedy: "use smaller partitions, or a frame such as ROWS 100 PRECEDING; for a sum of floats, cast them to numeric",
	},
	planner.WholeList: {
		step: "the aggregate", does: "reads all rows of its group for each change",
		remedy: "use smaller groups, or aggregate a subquery with LIMIT",
	},
	planner.DistinctValues: {
		step: "the aggregate", does: "reads all distinct values of its group for each change",
		remedy: "use smaller groups; for a sum or an average, move DISTINCT into a subquery",
	},
}
