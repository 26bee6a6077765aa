package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// maxCompleted limits the nodes of an input that completeBounds copies. Copies of copies would grow exponentially.
const maxCompleted = 32

// completeBounds prepares a comparison with a bound that has a default, such as
//
//	amount > coalesce((SELECT avg(amount) FROM orders WHERE customer = o.customer), 0)
//
// That is a filter above a left join, so a changed bound would replace all rows of its key. The rule applies the left join
// to the distinct keys instead. Each key then has a bound, and the rows find it by an inner join, which can seek a range.
func completeBounds(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	return rewriteWithReads(root, nil, func(n *node, read []id) *node {
		if n.Op != algebra.Filter || !addsOptionalBound(n.In[0]) || !onlyCompares(n, read) {
			return n
		}
		return n.On(overDistinctKeys(n.In[0], columns))
	})
}

// addsOptionalBound recognizes a left join by a key that can have many left rows, and at most one right row.
func addsOptionalBound(n *node) bool {
	if joinOf(n) != n || n.Kind != algebra.Left || len(n.Exprs) > 0 || len(n.Columns[0]) == 0 {
		return false
	}
	rows, bounds := n.In[0], n.In[1]
	isManyToOne := !rows.Unique(n.Columns[0]...) && bounds.Unique(n.Columns[1]...)
	return isManyToOne && rows.Size() <= maxCompleted && canCopy(rows)
}

// onlyCompares reports whether the right side of the join below a filter is read just by inequalities that can be sought.
// Otherwise a change of it replaces all pairs anyway.
func onlyCompares(filter *node, read []id) bool {
	join := filter.In[0]
	chosen := chooseInequalities(join, filter.Exprs)
	_, others := split(filter.Exprs, func(c *expr) bool {
		return slices.ContainsFunc(chosen, func(q inequality) bool { return q.condition == c })
	})
	return len(chosen) > 0 && !slices.ContainsFunc(slices.Concat(read, algebra.ColumnsOf(others...)), join.In[1].Has)
}

// overDistinctKeys returns an inner join that has the rows of a left join.
func overDistinctKeys(join *node, columns *algebra.Columns) *node {
	rows, key := join.In[0], algebra.Distinct(join.Columns[0]...)
	copied, renamed := columns.Clone(rows)
	keys := &node{Op: algebra.Aggregate, In: []*node{copied}, Keys: renamed.All(key)}
	inner := algebra.NewJoin(algebra.Inner, rows, renamed.Node(join).On(keys, join.In[1]))
	inner.Columns = [][]id{key, keys.Keys}
	inner.NullsMatch = true
	return inner
}

// rewriteWithReads is algebra.Node.Rewrite, and also gives f the columns that are read above each node.
func rewriteWithReads(n *node, read []id, f func(*node, []id) *node) *node {
	var inputs []*node
	for _, in := range n.In {
		inputs = append(inputs, rewriteWithReads(in, append(read, n.Uses()...), f))
	}
	return f(n.On(inputs...), read)
}
