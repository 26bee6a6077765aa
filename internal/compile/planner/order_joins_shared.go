package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// maxKeptToShare is the greatest fraction of a table that filters are expected to leave for shareJoin to apply.
const maxKeptToShare = 0.2

// shareJoin handles a query that joins a table with a few rows of another, and also with its own aggregate by the same
// column, as when it compares rows with the average of their group. Only the groups of those few rows matter. The query
// needs the join anyway, so the aggregate can read it instead of the whole table.
//
// shareJoin puts a copy of that join below the aggregate, and returns the two parts that must be joined first, so that
// package lower computes both as one. The first is the earlier part.
func (g *joinGraph) shareJoin(columns *algebra.Columns) (first, second int, ok bool) {
	for _, set := range g.equal {
		few, key := g.partWith(set, isSelection)
		many, reference := g.partWith(set, func(n *node, _ id) bool { return n.Op == algebra.Table && len(n.Keys) > 0 })
		if few < 0 || many < 0 {
			continue
		}
		selection, table := g.parts[few].node, g.parts[many].node
		if on, _ := g.between(selection, table); len(on) > 1 { // further keys would make the two joins differ
			continue
		}
		join := func(other *node, column id) *node {
			if other.Name != table.Name || other.Column(column).Name != table.Column(reference).Name {
				return nil
			}
			rows, renamed := columns.Clone(selection)
			on := sqlfunc.Compare("=", rows.Ref(renamed[key]), other.Ref(column))
			if few < many {
				return algebra.NewJoin(algebra.Inner, rows, other, on)
			}
			return algebra.NewJoin(algebra.Inner, other, rows, on)
		}
		for i, p := range g.parts {
			for _, c := range set {
				if reduced := replaceTable(p.node, c.Column, false, join); reduced != nil {
					g.parts[i].node = reduced
					return min(few, many), max(few, many), true
				}
			}
		}
	}
	return 0, 0, false
}

// partWith returns the first part that has one of the equal columns and satisfies f with it, and that column. The part is
// -1 if there is none.
func (g *joinGraph) partWith(equal []*expr, f func(n *node, column id) bool) (part int, column id) {
	for i, p := range g.parts {
		for _, c := range equal {
			if p.node.Has(c.Column) && f(p.node, c.Column) {
				return i, c.Column
			}
		}
	}
	return -1, 0
}

// isSelection reports whether n selects a few rows of a table, the column is a key of those rows, and a copy of n would
// select the same rows.
func isSelection(n *node, column id) bool {
	varies := func(step *node) bool {
		return slices.ContainsFunc(step.Exprs, func(e *expr) bool { return !e.Deterministic() })
	}
	return isRowByRow(n) && keptBy(n) <= maxKeptToShare && n.Unique(column) && !n.Contains(varies)
}

// replaceTable finds the table below n that a column comes from, and returns n with that table replaced by the result
// of f. The table must have no filter, and the path to it must pass an aggregate that groups by the column; grouped is
// true once it has. replaceTable returns nil if there is no such table or f returns nil.
func replaceTable(n *node, column id, grouped bool, f func(table *node, column id) *node) *node {
	switch {
	case !n.Has(column):
		return nil
	case n.Op == algebra.Table && grouped:
		return f(n, column)
	case n.Op == algebra.Aggregate && n.Windows == algebra.Windows{}:
		grouped = true
	case n.Op == algebra.Project, n.Op == algebra.Filter && !isRowByRow(n):
	case n.Op == algebra.Join && n.Kind == algebra.Inner:
	default:
		return nil
	}
	for i, in := range n.In {
		if replaced := replaceTable(in, column, grouped, f); replaced != nil {
			n = n.On(slices.Clone(n.In)...)
			n.In[i] = replaced
			return n
		}
	}
	return nil
}
