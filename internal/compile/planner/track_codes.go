package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// KeepErrorCodes makes the Tracks of a plan that is about to be stored keep the SQLSTATEs of their failures. A failure is
// part of the row that a retraction must find, so the views that were planned without codes stay as they are.
//
// The setting gives the operator, and those after it, other states. Over append-only rows these need the input again,
// which may be gone when a view of an earlier release is edited. There it is set only for conditions that need it.
func KeepErrorCodes(root *algebra.Node, columns *algebra.Columns) *algebra.Node {
	return rewriteUnfrozen(root, columns, algebra.BeforeOrderedConditions, func(n *node) *node {
		if n.Op == algebra.Track {
			n.KeepsCodes = !n.In[0].AppendOnly() || slices.ContainsFunc(n.Exprs, needsCodes)
		}
		return n
	})
}

// needsCodes reports whether a condition can fail outside the times that it derives from the clock alone.
func needsCodes(condition *expr) bool {
	return sqlfunc.CanFail(condition.Rewrite(func(x *expr) *expr {
		if x.Type.Kind == vec.Time && len(x.Columns()) == 0 {
			return algebra.Null(x.Type.Type)
		}
		return x
	}))
}
