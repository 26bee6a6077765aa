package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// withoutDomain shortens a join with a subquery that has become a single seek for each value of its domain. The outer rows
// can do that seek themselves, which spares the states of the domain and of one join. It returns nil for any other join.
func (s nearestSeeker) withoutDomain(n *node, read []id) *node {
	if joinOf(n) == nil || len(n.Exprs) > 0 || !n.NullsMatch {
		return nil
	}
	direct := s.seekFrom(n, 0, read)
	if direct == nil && n.Kind == algebra.Inner {
		return s.seekFrom(n, 1, read)
	}
	return direct
}

// seekFrom is withoutDomain for a given side with the outer rows.
func (s nearestSeeker) seekFrom(n *node, outer int, read []id) *node {
	subquery := n.In[1-outer]
	seek := belowSteps(subquery)
	side, isSingle := s.single[seek]
	if !isSingle || seek.Kind != algebra.Inner || slices.ContainsFunc(read, seek.In[side].Has) {
		return nil
	}
	rows := s.replaceDomain(seek.In[side], n, outer)
	candidates := seek.In[1-side]
	computed, _ := split(subquery.Output(), func(c algebra.Column) bool { return slices.Contains(read, c.ID) && !seek.Has(c.ID) })
	results := tuples{rows: subquery, values: refs(subquery, algebra.IDs(computed))}.belowSteps(s.columns.Limit)
	if rows == nil || results.rows != seek {
		return nil
	}
	renamed := algebra.Rename(n.Columns[1-outer], n.Columns[outer])
	values := renamed.Exprs(results.values)
	join := renamed.Node(seek)
	join.Kind = n.Kind
	join.Columns = [][]id{join.Columns[side], join.Columns[1-side]}
	conditions := renamed.Exprs(results.conditions)
	if n.Kind == algebra.Left {
		candidates, values = s.onlyForMatches(candidates, values)
		join.Exprs = slices.Concat(join.Exprs, conditions)
		conditions = nil
	}
	pairs := algebra.Where(join.On(rows, candidates), conditions...)
	if len(computed) > 0 {
		pairs = &node{Op: algebra.Project, In: []*node{pairs}, Into: computed, Exprs: values}
	}
	if n.Kind == algebra.Left {
		return pairs
	}
	found, _ := split(algebra.Distinct(read...), subquery.Has)
	return pairs.WithDependency(n.Columns[outer], found)
}

// replaceDomain returns the projections of a domain as projections of one side of a join. It returns nil unless each row
// of that side matches exactly one row of the domain.
func (s nearestSeeker) replaceDomain(n, join *node, outer int) *node {
	rows := join.In[outer]
	key := join.Columns[outer]
	values := join.Columns[1-outer]
	if n.Op == algebra.Project && n.Known == nil {
		rows = s.replaceDomain(n.In[0], join, outer)
		if rows == nil {
			return nil
		}
		return algebra.Rename(values, key).Node(n).On(rows)
	}
	isDistinct := n.Op == algebra.Aggregate && len(n.Into) == 0
	if !isDistinct || !slices.Equal(slices.Sorted(slices.Values(n.Keys)), slices.Sorted(slices.Values(values))) {
		return nil
	}
	all := tuples{rows: n.In[0], values: refs(n, values)}
	if !all.include(tuples{rows: rows, values: refs(rows, key)}, s.columns.Limit) {
		return nil
	}
	return rows
}

// onlyForMatches makes values null in the rows of a left join that have no match. That may add a column to its right side.
func (s nearestSeeker) onlyForMatches(right *node, values []*expr) (_ *node, guarded []*expr) {
	side := &soughtSide{rows: right, columns: s.columns}
	for _, e := range values {
		if right.Has(e.Column) {
			guarded = append(guarded, right.Ref(e.Column))
			continue
		}
		matched := sqlfunc.NotNull(side.column("matched", sqlfunc.True()))
		guarded = append(guarded, sqlfunc.If(matched, e, algebra.Null(e.Type.Type)))
	}
	return side.rows, guarded
}
