package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// pruneColumns removes the columns that nothing reads, and the nodes that only add such columns. As in PostgreSQL, an
// expression that is removed cannot fail, and a volatile one is kept for its effect.
func pruneColumns(root *node, _ *algebra.Columns) *node { return pruner{}.prune(root) }

// pruner holds the columns that the nodes above the current one read.
type pruner map[id]bool

func (used pruner) prune(n *node) *node {
	unused := func(columns []algebra.Column) bool {
		return !slices.ContainsFunc(columns, func(c algebra.Column) bool { return used[c.ID] })
	}
	n = n.Copy()
	for _, c := range n.Into[:n.Required] { // they are counted by their positions
		used[c.ID] = true
	}
	for i, e := range n.Exprs {
		if n.Op == algebra.Project && e.Volatile() {
			used[n.Into[i].ID] = true
		}
	}
	switch n.Op {
	case algebra.Project, algebra.Over, algebra.Track:
		if unused(n.Into) {
			return used.prune(n.In[0])
		}
		n.Exprs = wanted(used, n, n.Exprs)
		n.Calls = wanted(used, n, n.Calls)
		n.Into = wanted(used, n, n.Into)
	case algebra.Rank, algebra.Session:
		if unused(n.Into) && n.Limit == 0 {
			return used.prune(n.In[0])
		}
	case algebra.Unnest:
		if unused(n.Into[1:]) {
			n.Into = n.Into[:1]
		}
	case algebra.Aggregate:
		bounds := n.Into[len(n.Calls):]
		calls := wanted(used, n, n.Calls)
		n.Into = append(wanted(used, n, n.Into[:len(n.Calls)]), bounds...)
		n.Calls = calls
		if n.Total && len(n.Calls) == 0 {
			return &node{Op: algebra.Single}
		}
	case algebra.Shared:
		n.From, n.Into = wanted(used, n, n.From), wanted(used, n, n.Into)
	case algebra.Union:
		n.Columns = slices.Clone(n.Columns)
		for i, columns := range n.Columns {
			n.Columns[i] = wanted(used, n, columns)
		}
		n.Into = wanted(used, n, n.Into)
	case algebra.Join:
		if n.Kind == algebra.Left && unused(n.In[1].Output()) && n.In[1].Unique(matchedColumns(n.Exprs, n.In[0], n.In[1])...) {
			return used.prune(n.In[0])
		}
	default:
	}
	for _, c := range n.Uses() {
		used[c] = true
	}
	n.In = slices.Clone(n.In)
	for i, in := range slices.Backward(n.In) { // a join's right side may read its left side
		n.In[i] = used.prune(in)
	}
	return n
}

// wanted returns the elements of a list that correspond to the used columns of n.Into.
func wanted[T any](used pruner, n *node, list []T) (kept []T) {
	for i, e := range list {
		if used[n.Into[i].ID] {
			kept = append(kept, e)
		}
	}
	return kept
}

// matchedColumns lists the columns of right that the conditions equate with expressions over left.
func matchedColumns(conditions []*expr, left, right *node) (all []id) {
	for _, c := range conditions {
		if eq, ok := equalityBetween(c, left.Has, right.Has); ok && eq.r.Column != 0 {
			all = append(all, eq.r.Column)
		}
	}
	return all
}
