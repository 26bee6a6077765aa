package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// pushFilters moves each condition as close to the tables as it can, so that operators store fewer rows. It also derives
// conditions for one side of a join, and turns an outer join into an inner one if its nulls are filtered out. Conditions
// keep their order. Those that read the columns of an enclosing query stay, for unnestSubqueries.
func pushFilters(root *node, columns *algebra.Columns) *node {
	return pusher{columns.Limit}.push(root, nil, nil)
}

// pusher moves conditions down a tree. It needs the planner's limit, because a condition may become a constant as it
// moves, and is then evaluated.
type pusher struct{ limit *scalar.Limit }

// push returns n filtered by the conditions, with each condition moved as far down as possible. later holds further
// conditions that joins above n will apply.
func (p pusher) push(n *node, conditions, later []*expr) *node {
	if p.limit.Reached() {
		return algebra.Where(n, conditions...)
	}
	conditions, above := split(factorAll(conditions), n.Computes)
	var below []*expr
	pass := func(passes func(*expr) bool) {
		var stay []*expr
		below, stay = split(conditions, passes)
		above = append(stay, above...)
	}
	switch n.Op {
	case algebra.Filter:
		return algebra.Where(p.push(n.In[0], slices.Concat(n.Exprs, conditions), later), above...)
	case algebra.Join:
		return algebra.Where(p.pushIntoJoin(n, conditions, later), above...)
	case algebra.Union:
		var in []*node
		for i, columns := range n.Columns {
			in = append(in, p.push(n.In[i], algebra.Rename(algebra.IDs(n.Into), columns).Exprs(conditions), nil))
		}
		return algebra.Where(n.On(in...), above...)
	case algebra.Recursive: // a row that fails a condition may lead to rows that satisfy it
		return algebra.Where(n.On(p.push(n.In[0], nil, nil), p.push(n.In[1], nil, nil)), slices.Concat(conditions, above)...)
	case algebra.Project:
		// Keep conditions on computed columns above the Project if only row-by-row steps are below it. Moving them
		// would save no operator any rows, and would compute those columns twice.
		repeats := isRowByRow(n) && !n.In[0].HasAll(algebra.ColumnsOf(conditions...))
		inlined := map[*expr]*expr{}
		pass(func(c *expr) bool {
			if !repeats {
				inlined[c] = inline(p.limit, n, c)
			}
			return inlined[c] != nil
		})
		for i, c := range below {
			below[i] = inlined[c]
		}
	case algebra.Unnest, algebra.Window:
		pass(n.In[0].Computes)
	case algebra.Lookup: // it takes only rows that never change
		pass(func(c *expr) bool { return n.In[0].Computes(c) && !sqlfunc.ReadsClock(c) })
		if n.Finds == algebra.ViewRow {
			n = n.On(n.In[0], p.push(n.In[1], nil, nil))
		}
	case algebra.Track:
		pass(func(c *expr) bool { return n.In[0].Computes(c) && harmless(c) })
	case algebra.Aggregate, algebra.Rank, algebra.Over, algebra.Session:
		// The domain of a subquery is such a list of distinct values. It leaves out those for which a condition may fail.
		distinct := n.Op == algebra.Aggregate && len(n.Calls) == 0
		pass(func(c *expr) bool {
			return !n.Total && readsOnly(c, n.Keys) && c.Deterministic() && (!distinct || !sqlfunc.CanFailInPractice(c))
		})
	case algebra.Table, algebra.Single, algebra.View, algebra.Shared, algebra.Reference, algebra.Working:
		pass(func(*expr) bool { return false })
	}
	if len(n.In) > 0 {
		n = n.On(append([]*node{p.push(n.In[0], below, nil)}, n.In[1:]...)...)
	}
	return algebra.Where(n, above...)
}

// isRowByRow reports whether n computes and filters the rows of a table, and does nothing else.
func isRowByRow(n *node) bool {
	becomesSteps := n.Op == algebra.Join && n.Kind == algebra.Inner && isConstant(n.In[1]) // see unnestSubqueries
	return n.Op == algebra.Table || (n.Op == algebra.Project || n.Op == algebra.Filter || becomesSteps) && isRowByRow(n.In[0])
}

// maxInlined limits the nodes of an expression that inline returns, because each level can double them.
const maxInlined = 1000

// inline returns an expression over the rows of a Project as one over its input; nil if that is not advisable.
func inline(limit *scalar.Limit, project *node, e *expr) *expr {
	size, ok := 0, true
	inlined := sqlfunc.SubstituteWithin(limit, e, func(column *expr) *expr {
		i := slices.IndexFunc(project.Into, func(c algebra.Column) bool { return c.ID == column.Column })
		if i < 0 || !ok {
			return column
		}
		for range project.Exprs[i].Nodes() {
			size++
		}
		ok = size <= maxInlined && project.Exprs[i].Deterministic()
		return project.Exprs[i]
	})
	if !ok || limit.Reached() {
		return nil
	}
	return inlined
}

func (p pusher) pushIntoJoin(n *node, conditions, later []*expr) *node {
	kind, left, right := withoutUselessNulls(n, slices.Concat(conditions, later))
	on := factorAll(n.Exprs)
	var toLeft, toRight, above []*expr
	switch kind {
	case algebra.Inner, algebra.Semi:
		toLeft, on = split(slices.Concat(on, conditions), left.Computes)
		toRight, on = split(on, right.Computes)
		toLeft = slices.Concat(toLeft, implied(on, left), transferred(toRight, on, right, left))
		later = slices.Concat(on, later)
	case algebra.Left, algebra.Anti:
		toLeft, above = split(conditions, left.Computes)
		toRight, on = split(on, right.Computes)
		toLeft = append(toLeft, implied(above, left)...)
	case algebra.Full:
		return algebra.Where(algebra.NewJoin(kind, p.push(left, nil, nil), p.push(right, nil, nil), on...), conditions...)
	}
	toRight = slices.Concat(toRight, implied(on, right), transferred(toLeft, on, left, right))
	laterRight := on
	if kind == algebra.Inner {
		laterRight = later
	}
	return algebra.Where(algebra.NewJoin(kind, p.push(left, toLeft, later), p.push(right, toRight, laterRight), on...), above...)
}

// withoutUselessNulls returns a join without the unmatched rows that the conditions would drop.
func withoutUselessNulls(n *node, conditions []*expr) (kind algebra.Kind, left, right *node) {
	kind = n.Kind
	left = n.In[0]
	right = n.In[1]
	needs := func(side *node) bool {
		return slices.ContainsFunc(conditions, func(c *expr) bool { return sqlfunc.Rejects(c, side.Has) })
	}
	if kind == algebra.Full && needs(left) {
		kind = algebra.Left
	} else if kind == algebra.Full && needs(right) {
		kind = algebra.Left
		left, right = right, left
	}
	if kind == algebra.Left && needs(right) && guardsOf(kind, left, right, n.Exprs) == nil {
		kind = algebra.Inner
	}
	return kind, left, right
}

// factorAll splits conditions at their ANDs, after it has moved what all terms of an OR have in common out of it.
func factorAll(conditions []*expr) (all []*expr) {
	for _, c := range algebra.Conjuncts(conditions...) {
		terms := sqlfunc.Disjuncts(c)
		if len(terms) < 2 || sqlfunc.CanFail(c) {
			all = append(all, c)
			continue
		}
		common, _ := split(sqlfunc.Conjuncts(terms[0]), func(x *expr) bool {
			return !slices.ContainsFunc(terms, func(t *expr) bool { return !slices.ContainsFunc(sqlfunc.Conjuncts(t), x.Equal) })
		})
		if len(common) > 0 {
			for i, t := range terms {
				_, rest := split(sqlfunc.Conjuncts(t), func(x *expr) bool { return slices.ContainsFunc(common, x.Equal) })
				terms[i] = sqlfunc.And(rest...)
			}
			c = sqlfunc.Or(terms...)
		}
		all = append(append(all, common...), c)
	}
	return algebra.Conjuncts(all...)
}

// implied derives conditions on one side of a join from the ORs among the conditions. For example, (a1 AND b1) OR (a2
// AND b2) implies a1 OR a2.
func implied(conditions []*expr, side *node) (all []*expr) {
	for _, c := range conditions {
		terms := sqlfunc.Disjuncts(c)
		var demands []*expr
		for _, t := range terms {
			own, _ := split(sqlfunc.Conjuncts(t), func(x *expr) bool { return side.Computes(x) && harmless(x) })
			if len(own) > 0 {
				demands = append(demands, sqlfunc.And(own...))
			}
		}
		if len(terms) > 1 && len(demands) == len(terms) {
			all = append(all, sqlfunc.Or(demands...))
		}
	}
	return all
}

// transferred returns the comparisons with constants that hold for the side to, because a join equates their columns.
func transferred(conditions, on []*expr, from, to *node) (all []*expr) {
	for _, c := range conditions {
		_, l, r, ok := sqlfunc.AsComparison(c)
		if ok && l.Op == scalar.Constant {
			l, r = r, l
		}
		if !ok || l.Op != scalar.Column || r.Op != scalar.Constant {
			continue
		}
		for _, e := range on {
			if eq, ok := equalityBetween(e, from.Has, to.Has); ok && eq.l.Column == l.Column && eq.r.Op == scalar.Column {
				all = append(all, sqlfunc.Substitute(c, func(*expr) *expr { return eq.r }))
			}
		}
	}
	return all
}

// harmless reports whether an expression may be evaluated more often, or for more rows, than the query says.
func harmless(e *expr) bool { return e.Deterministic() && !sqlfunc.CanFail(e) }
