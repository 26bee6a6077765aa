package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// deferLists keeps a subquery over a list from failing for a row that a join drops, if an earlier rule has made it a
// filter before that join. The filter only tries the subquery. A row for which that fails keeps its document, and is
// tested again after the joins, or in the condition of a left, semi or anti join. They store no other documents.
func deferLists(root *node, columns *algebra.Columns) *node {
	root, _ = deferrer{columns}.rewrite(root, false)
	return root
}

type deferrer struct{ columns *algebra.Columns }

// retests are the conditions that some rows have yet to pass.
type retests struct {
	conditions []*expr
	outcomes   []id // for each condition, the column that is null if it fails
}

func (r *retests) add(more retests) {
	r.conditions = append(r.conditions, more.conditions...)
	r.outcomes = append(r.outcomes, more.outcomes...)
}

// rewrite also returns the conditions that the rows of n have yet to pass. awaitsJoin says that the rows go on to a join.
func (d deferrer) rewrite(n *node, awaitsJoin bool) (_ *node, deferred retests) {
	if !n.Contains(isBelowList) {
		return n, retests{}
	}
	isJoin := n.Op == algebra.Join || n.Op == algebra.Lookup
	n = n.On(slices.Clone(n.In)...)
	for side, in := range n.In {
		goesOn := passesRows(n, side) && (awaitsJoin || isJoin)
		testsPairs := side == 1 && testsRightRows(n)
		in, pending := d.rewrite(in, goesOn || testsPairs)
		if narrowsSearch(n) {
			n.Keys = slices.Concat(n.Keys, pending.outcomes)
		}
		switch {
		case testsPairs:
			n.Exprs = slices.Concat(n.Exprs, pending.conditions)
		case goesOn, n.Op == algebra.Filter: // the filter after the last join has further conditions of that join
			deferred.add(pending)
		default:
			in = algebra.Where(in, pending.conditions...)
		}
		n.In[side] = in
	}
	if !awaitsJoin || !filtersByList(n) {
		return n, deferred
	}
	rows := n.In[0]
	for _, c := range n.Exprs {
		if !isDeferrable(c, n.In[0]) {
			rows = algebra.Where(rows, c)
			continue
		}
		var again retests
		rows, again = d.try(rows, c)
		deferred.add(again)
	}
	return rows, deferred
}

// try returns the rows for which a condition is true or fails, and a condition that repeats those failures.
func (d deferrer) try(rows *node, condition *expr) (*node, retests) {
	rows, outcome := d.columns.Compute(rows, "passes", tried(condition))
	passes := rows.Ref(outcome[0])
	failed := sqlfunc.IsNull(passes)
	rows = algebra.Where(rows, isNotFalse(passes))

	operands := algebra.Distinct(condition.Columns()...)
	var values []*expr
	for _, c := range operands {
		value := rows.Ref(c)
		values = append(values, sqlfunc.If(failed, value, algebra.Null(value.Type.Type)))
	}
	rows, kept := d.columns.Compute(rows, "bad", values...)
	again := sqlfunc.Substitute(condition, func(column *expr) *expr {
		if i := slices.Index(operands, column.Column); i >= 0 {
			return rows.Ref(kept[i])
		}
		return column
	})
	return rows, retests{[]*expr{sqlfunc.If(failed, again, sqlfunc.True())}, outcome}
}

// passesRows reports whether a filter on one input of n has the same effect above n.
func passesRows(n *node, side int) bool {
	switch n.Op {
	case algebra.Join:
		return n.Kind == algebra.Inner || n.Kind != algebra.Full && side == 0
	case algebra.Lookup, algebra.Track:
		return side == 0
	default:
		return n.IsStep() || narrowsSearch(n)
	}
}

// narrowsSearch reports whether n is a node by which seekNearest selects among rows that may have a bad list. The bad
// rows need partitions of their own, so that they reach the join, and hide no other row if they are skipped.
func narrowsSearch(n *node) bool {
	return n.BelowList && (n.Op == algebra.Rank || n.Op == algebra.Over)
}

// testsRightRows reports whether n is a left, semi or anti join that should repeat the failures of its right side in its
// own condition. One that has only keys is left alone, because it may store just a count for each key.
func testsRightRows(n *node) bool {
	isOneSided := n.Op == algebra.Join && n.Kind != algebra.Inner && n.Kind != algebra.Full
	return isOneSided && (n.Between != nil || len(n.Exprs) > 0)
}

// withListsTried lets the rows pass for which a subquery fails in the filter at the top of n.
func withListsTried(n *node) *node {
	if !filtersByList(n) {
		return n
	}
	conditions := slices.Clone(n.Exprs)
	for i, c := range conditions {
		if isDeferrable(c, n.In[0]) {
			conditions[i] = isNotFalse(tried(c))
		}
	}
	return algebra.Where(n.In[0], conditions...)
}

// tried returns an expression that is null where a condition fails, and otherwise says whether it is true.
func tried(condition *expr) *expr { return sqlfunc.TryConsistently(sqlfunc.IsTrue(condition)) }

func isNotFalse(e *expr) *expr { return sqlfunc.Coalesce(e, sqlfunc.True()) }

// filtersByList reports whether n is a filter that deferLists would change below a join.
func filtersByList(n *node) bool {
	deferrable := func(c *expr) bool { return isDeferrable(c, n.In[0]) }
	return n.Op == algebra.Filter && slices.ContainsFunc(n.Exprs, deferrable) && n.Contains(isBelowList)
}

// isDeferrable reports whether a condition on some rows can fail for a subquery over a list. A Track stores such
// failures, and the condition that reads its outcome raises them.
func isDeferrable(condition *expr, rows *node) bool {
	tracksList := rows.Op == algebra.Track && slices.ContainsFunc(rows.Exprs, hasFailingList)
	canFail := hasFailingList(condition) || tracksList && failsOutsideTry(condition)
	return canFail && condition.Deterministic() && rows.Computes(condition)
}

// belowList marks the inputs of the joins in a tree, above which the query has a subquery over a list. isJoined says
// that the tree will itself be joined.
func belowList(n *node, isJoined bool) *node {
	n = n.On(slices.Clone(n.In)...)
	if n.IsInput() {
		n.BelowList = n.BelowList || isJoined
		return n
	}
	for i, in := range n.In {
		n.In[i] = belowList(in, isJoined || n.Op == algebra.Join)
	}
	return n
}

func isBelowList(n *node) bool { return n.BelowList }

// hasFailingList reports whether an expression has a subquery of foldLists, and can fail.
func hasFailingList(e *expr) bool {
	return (avoidsCopiesOfList(e) || combinesRows(e)) && sqlfunc.CanFailOnValues(e) && failsOutsideTry(e)
}

func combinesRows(e *expr) bool {
	return sqlfunc.CombinesRows(e) || slices.ContainsFunc(e.Args, combinesRows)
}
