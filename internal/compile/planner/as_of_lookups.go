package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// asOfLookups recognizes a lateral subquery that finds, in one stream, the latest row that is not after the event time of
// a row of another:
//
//	LATERAL (SELECT ... FROM rates r WHERE r.currency = o.currency AND r.since <= o.at ORDER BY r.since DESC LIMIT 1)
//
// The outer rows then wait for the watermark instead of being stored.
func asOfLookups(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Join || n.Kind != algebra.Inner && (n.Kind != algebra.Left || len(n.Exprs) > 0) {
			return n
		}
		left := n.In[0]
		top := n.In[1]
		after := n.Exprs
		if top.Op == algebra.Filter && n.Kind == algebra.Inner {
			top, after = top.In[0], slices.Concat(top.Exprs, after)
		}
		if top.Op != algebra.Rank || top.Ranking != algebra.RowNumber || top.Limit != 1 || len(top.Keys) > 0 {
			return n
		}
		if top.Contains((*node).ReadsClock) { // the version that a row has found could change
			return n
		}
		versions, conditions, ok := unnester{columns: columns}.lift(top.In[0], left)
		if !ok || left.EventTime() == 0 || len(versions.Free()) > 0 ||
			!slices.Equal(top.Order, []algebra.Sort{{Column: versions.EventTime(), Descending: true}}) {
			return n
		}
		bounds, equalities := split(conditions, func(c *expr) bool {
			op, l, r, ok := sqlfunc.AsComparison(c)
			if op == ">=" {
				op = "<="
				l, r = r, l
			}
			return ok && op == "<=" && l.Column == versions.EventTime() && r.Column == left.EventTime()
		})
		var keys [2][]*expr
		for _, c := range equalities {
			eq, ok := equalityBetween(c, left.Has, versions.Has)
			if !ok || eq.nullsMatch {
				return n
			}
			keys[0] = append(keys[0], eq.l)
			keys[1] = append(keys[1], eq.r)
		}
		if len(bounds) == 0 || len(equalities) == 0 {
			return n
		}
		for _, k := range keys[1] {
			versions = algebra.Where(versions, sqlfunc.NotNull(k))
		}
		left, leftKey := columns.Compute(left, "key", keys[0]...)
		versions, rightKey := columns.Compute(versions, "key", keys[1]...)
		lookup := &node{Op: algebra.Lookup, In: []*node{left, versions}, Columns: [][]id{leftKey, rightKey}}
		lookup.Kind = n.Kind
		return algebra.Where(lookup, after...)
	})
}
