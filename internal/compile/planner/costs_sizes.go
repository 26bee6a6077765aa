package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// manyRows is the estimate from which reading all rows of a key is worth a remark.
const manyRows = 1000

// hasFewRows reports whether the number of rows that agree on some columns stays the same as the tables grow.
func (a *Assessor) hasFewRows(n *node, keys []id, root *node) bool {
	known := slices.Clone(keys)
	for _, c := range n.Output() {
		if c.Type.Kind == vec.Bool {
			known = append(known, c.ID)
		}
	}
	if a.hinted.assumed(n).Unique(known...) {
		return true
	}
	hasMany := func(in *node) bool { return !a.hasFewRows(in, keys, root) }
	isUnknown := func(c id) bool { return !slices.Contains(known, c) }
	switch {
	case n.Op == algebra.Table:
		return a.hinted.rows(n) == 1
	case n.Op == algebra.Reference, n.Op == algebra.Shared:
		return a.isSmall(planOfInput(n, root))
	case n.Op == algebra.Rank && n.Limit > 0 && !slices.ContainsFunc(n.Keys, isUnknown):
		return true
	case n.Op == algebra.Union:
		return !slices.ContainsFunc(n.In, hasMany)
	case n.Op == algebra.Join && n.Kind.Pairs():
		return a.hasFewPairs(n, keys, root)
	}
	return !hasMany(n.In[0])
}

// hasFewPairs is hasFewRows for a join: one side has few rows, and each of those has few matches.
func (a *Assessor) hasFewPairs(n *node, keys []id, root *node) bool {
	left := a.hasFewRows(n.In[0], keys, root)
	right := a.hasFewRows(n.In[1], keys, root)
	isLookedUp := func(side int) bool {
		return a.hinted.assumed(n.In[side]).Unique(slices.Concat(keys, n.Columns[side])...)
	}
	return left && (right || isLookedUp(1)) || right && n.Kind == algebra.Inner && isLookedUp(0)
}

// isSmall reports whether a View has few rows in all. It remembers the answer, because a view can have many readers.
func (a *Assessor) isSmall(view, root *node) bool {
	if _, known := a.small[view]; !known && view != nil {
		a.small[view] = a.hasFewRows(view, nil, root)
	}
	return a.small[view]
}

// rowsPerKey estimates how many rows agree on some columns. It returns 0 if the hints do not say.
func (a *Assessor) rowsPerKey(n *node, keys []id) float64 {
	rows := a.hinted.rows(n)
	for _, key := range keys {
		values := a.hinted.distinct(n, n.Ref(key))
		if values == 0 {
			return 0
		}
		rows /= values
	}
	return rows
}

// hasLargeGroups reports whether a group of an Aggregate or an Over is a whole table, or a large part of one.
func (a *Assessor) hasLargeGroups(n, root *node) bool {
	isLarge := len(n.Keys) == 0 || a.rowsPerKey(n.In[0], n.Keys) >= manyRows
	return isLarge && !a.hasFewRows(n.In[0], n.Keys, root)
}

// hasFewValues reports whether the hints say that an expression has few distinct values.
func (a *Assessor) hasFewValues(n *node, e *expr) bool {
	values := a.hinted.distinct(n, e)
	return values > 0 && values < manyRows
}
