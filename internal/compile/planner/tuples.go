package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// tuples is the set of values that some expressions have in the rows of a tree that satisfy the conditions.
type tuples struct {
	rows       *node
	values     []*expr
	conditions []*expr
}

// belowSteps returns the same set in terms of the input of as many filters and projections as possible.
func (t tuples) belowSteps(limit *scalar.Limit) tuples {
	n := t.rows
	if n.Op == algebra.Filter && !isImpure(n) {
		return tuples{n.In[0], t.values, slices.Concat(n.Exprs, t.conditions)}.belowSteps(limit)
	}
	if n.Op == algebra.Project {
		in := inliner{limit: limit, project: n}
		below := tuples{n.In[0], in.all(t.values), in.all(t.conditions)}
		if !in.failed {
			return below.belowSteps(limit)
		}
	}
	return t
}

// include reports whether t is sure to have all of some other tuples, because both come from the same table or view.
func (t tuples) include(some tuples, limit *scalar.Limit) bool {
	t = t.belowSteps(limit)
	for some.rows != nil {
		some = some.belowSteps(limit)
		if renamed, ok := sameSource(t.rows, some.rows); ok {
			isStricter := func(c *expr) bool {
				return !slices.ContainsFunc(some.conditions, func(other *expr) bool { return sqlfunc.Same(c, other) })
			}
			sameValues := slices.EqualFunc(renamed.Exprs(t.values), some.values, sqlfunc.Same)
			return sameValues && !slices.ContainsFunc(renamed.Exprs(t.conditions), isStricter)
		}
		some.rows = inputWith(some.rows, algebra.ColumnsOf(some.values...))
	}
	return false
}

// inputWith returns an input of n that has all values which the columns have in n, or nil.
func inputWith(n *node, columns []id) *node {
	for i, in := range n.In {
		addsNulls := n.Kind == algebra.Full || i > 0 && n.Kind != algebra.Inner
		if !addsNulls && !n.Total && in.HasAll(columns) && len(columns) > 0 {
			return in
		}
	}
	return nil
}

// sameSource reports whether two nodes read the same table or view, and returns the column of b for each of a.
func sameSource(a, b *node) (_ algebra.Renaming, ok bool) {
	if a.Op != b.Op || a.Name != b.Name {
		return nil, false
	}
	renamed := algebra.Renaming{}
	switch a.Op {
	case algebra.View:
		renamed = algebra.Rename(a.Columns[0], b.Columns[0])
	case algebra.Table:
		for _, c := range a.Into {
			if i := slices.IndexFunc(b.Into, func(other algebra.Column) bool { return other.Name == c.Name }); i >= 0 {
				renamed[c.ID] = b.Into[i].ID
			}
		}
	case algebra.Shared, algebra.Reference:
		for k, from := range a.From {
			if i := slices.Index(b.From, from); i >= 0 {
				renamed[a.Into[k].ID] = b.Into[i].ID
			}
		}
	default:
		return nil, false
	}
	return renamed, true
}
