package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A plan marks each call that can give a changing row a time in the margins of the range of times: see value.Instant. The
// mark does not affect the call. It is part of the names of the operators, and so of the stored format.

// allowsMargins is the scalar.Expr.N of a marked call.
const allowsMargins = 1

// MarkTimeCalls marks the calls of a plan that is about to be stored.
func MarkTimeCalls(root *algebra.Node) *algebra.Node { return root.Rewrite(withMarkedCalls) }

func withMarkedCalls(n *node) *node {
	changes := func(in *node) bool { return !in.AppendOnly() }
	if !slices.ContainsFunc(n.Expressions(), hasTimeCall) || !slices.ContainsFunc(n.In, changes) {
		return n
	}
	return n.WithExpressions(func(e *expr) *expr {
		return e.Rewrite(func(x *expr) *expr {
			if sqlfunc.CanReachMargins(x) {
				x.N = allowsMargins
			}
			return x
		})
	})
}

// HasUnmarkedTimeCall reports whether MarkTimeCalls would change a node.
func HasUnmarkedTimeCall(n *algebra.Node) bool {
	return !slices.EqualFunc(n.Expressions(), withMarkedCalls(n).Expressions(), (*expr).Equal)
}

func hasTimeCall(e *expr) bool {
	return sqlfunc.CanReachMargins(e) || slices.ContainsFunc(e.Args, hasTimeCall)
}
