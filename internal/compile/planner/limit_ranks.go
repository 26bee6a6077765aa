package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// limitRanks recognizes a top-N: a filter that keeps the rows up to some rank. Only those rows then need a number.
func limitRanks(root *node, _ *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Filter || n.In[0].Op != algebra.Rank {
			return n
		}
		rank := n.In[0].Copy()
		rest := slices.DeleteFunc(slices.Clone(n.Exprs), func(c *expr) bool {
			limit, exact := upperBound(c, rank.Into[0].ID)
			if limit > 0 && (rank.Limit == 0 || limit < rank.Limit) {
				rank.Limit = limit
			}
			return limit > 0 && exact
		})
		return algebra.Where(rank, rest...)
	})
}

// mirrored has the operator that compares in the same way with its operands exchanged.
var mirrored = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// upperBound returns the highest rank that satisfies a condition, or 0, and whether all lower ranks satisfy it too.
func upperBound(c *expr, rank id) (limit int64, exact bool) {
	op, l, r, ok := sqlfunc.AsComparison(c)
	if ok && l.Op == scalar.Constant {
		op = mirrored[op]
		l, r = r, l
	}
	if !ok || l.Column != rank || r.Op != scalar.Constant || r.Value.IsNull() || r.Value.Int() < 1 {
		return 0, false
	}
	switch n := r.Value.Int(); op {
	case "<":
		return n - 1, true
	case "<=", "=":
		return n, op == "<=" || n == 1
	}
	return 0, false
}
