package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// Up to release d8447103, a function failed if its result was in the margins of the range of times: see value.Instant.
// A row that has failed must fail again when it is retracted, so the stored plans of those releases keep failing for
// rows that can change. Newer plans mark the calls that do not fail, which also gives their operators other names.

// allowsMargins is the scalar.Expr.N of a marked call.
const allowsMargins = 1

// AllowTimeMargins marks the calls of a plan that is about to be stored, except in the views that predate the marks.
func AllowTimeMargins(root *algebra.Node, columns *algebra.Columns) *algebra.Node {
	return rewriteUnfrozen(root, columns, algebra.BeforeOrderedConditions, func(n *node) *node {
		return withTimeCalls(n, func(call *expr) { call.N = allowsMargins })
	})
}

// RefuseTimeMargins returns a stored plan as it must run: its unmarked calls fail in the margins.
func RefuseTimeMargins(root *algebra.Node) *algebra.Node {
	return root.Rewrite(func(n *node) *node {
		return withTimeCalls(n, func(call *expr) { call.RefusesMargins = call.N != allowsMargins })
	})
}

// withTimeCalls returns a node in which set has changed each call that can reach the margins for a changing row.
func withTimeCalls(n *node, set func(call *expr)) *node {
	changes := func(in *node) bool { return !in.AppendOnly() }
	if !slices.ContainsFunc(n.Expressions(), hasTimeCall) || !slices.ContainsFunc(n.In, changes) {
		return n
	}
	return n.WithExpressions(func(e *expr) *expr {
		return e.Rewrite(func(x *expr) *expr {
			if sqlfunc.CanReachMargins(x) {
				set(x)
			}
			return x
		})
	})
}

func hasTimeCall(e *expr) bool {
	return sqlfunc.CanReachMargins(e) || slices.ContainsFunc(e.Args, hasTimeCall)
}
