package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// KeepErrorCodes makes the Tracks of a plan that is about to be stored keep the SQLSTATEs of their failures. The setting
// is part of the names of the operators. Over append-only rows, it is set only for conditions that need it.
func KeepErrorCodes(root *algebra.Node) *algebra.Node {
	return root.Rewrite(func(n *node) *node {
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
