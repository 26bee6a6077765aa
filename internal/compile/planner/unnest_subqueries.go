package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// unnestSubqueries replaces each join whose right side reads its left side by joins of independent inputs, innermost
// first. It tries three ways in turn:
//
//  1. It moves the top node of the right side above the join, or into its condition. This also makes a join with
//     constant rows a step of the other side, which needs no state.
//  2. It lifts the correlated conditions out of the right side. An equality becomes a key of each aggregate on its way.
//  3. It evaluates the right side for each distinct value of the columns that it reads: see domain.
//
// The first two ways evaluate the subquery's expressions for more rows than the query says. Where one of them could then
// fail, only the third way is right.
func unnestSubqueries(root *node, columns *algebra.Columns) *node {
	return unnester{columns: columns}.rewrite(root)
}

type unnester struct {
	columns *algebra.Columns
}

func (u unnester) rewrite(n *node) *node {
	n = withElementsFirst(n)
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = u.rewrite(in)
	}
	if n.Op != algebra.Join || n.Size() > MaxNodes {
		return n
	}
	return u.join(n.Kind, n.In[0], n.In[1], n.Exprs)
}

// withElementsFirst regroups "p, (unnest(p.ids) JOIN t)" as "(p, unnest(p.ids)) JOIN t". Otherwise the Unnest would become a
// step of t, and need all pairs of p and t. Expressions then see other rows, so none of them may fail.
func withElementsFirst(n *node) *node {
	if n.Op != algebra.Join || n.Kind != algebra.Inner {
		return n
	}
	left, right := n.In[0], n.In[1]
	if right.Op != algebra.Join || !startsWithElements(right, left) || n.CanFail() || right.Contains((*node).CanFail) {
		return n
	}
	first := algebra.NewJoin(algebra.Inner, left, right.In[0])
	return algebra.Where(right.On(first, right.In[1]), n.Exprs...)
}

// startsWithElements reports whether the first input of a chain of joins unnests a value of outer.
func startsWithElements(n, outer *node) bool {
	if n.Op == algebra.Join {
		return n.Kind != algebra.Full && startsWithElements(n.In[0], outer)
	}
	return isConstant(n) && n.Reads(outer) && n.Contains(isUnnest)
}

func isUnnest(n *node) bool { return n.Op == algebra.Unnest }

// isConstant reports whether the rows of n come from no table and no operator.
func isConstant(n *node) bool {
	isCalendar := n.Op == algebra.Unnest && n.ReadsClock() // it is tracked once, and not for each row that it is joined to
	return n.Op == algebra.Single || n.IsStep() && !isCalendar && isConstant(n.In[0])
}

func (u unnester) join(kind algebra.Kind, left, right *node, on []*expr) *node {
	if guards := guardsOf(kind, left, right, on); guards != nil {
		d := newDomain(u, kind, algebra.Where(left, guards...), right)
		d.guards = true
		return d.attach(kind, left, right, on)
	}
	switch correlated := right.Reads(left); {
	case !correlated && u.looksUpElements(kind, left, right, on):
		return algebra.NewJoin(kind, movedEarly(left), right, on...)
	case !correlated && u.looksUpElements(kind, right, left, on):
		return algebra.NewJoin(kind, movedEarly(right), left, on...)
	case correlated, kind == algebra.Inner && isConstant(right):
	case kind == algebra.Inner && isConstant(left):
		left, right = right, left
	default:
		return u.joinIndependent(kind, left, right, nil, on)
	}
	testsLists := u.needsDomainForLists(kind, left, right, on)
	if testsLists && kind != algebra.Inner && right.Op == algebra.Filter {
		return newDomain(u, kind, left, right).attach(kind, left, right, on)
	}
	if n := u.peel(kind, left, right, on); n != nil {
		return n
	}
	if independent, conditions, ok := u.lift(right, left); ok && !testsLists && !failsOnceSelected(right, left) {
		return u.joinIndependent(kind, left, independent, conditions, on)
	}
	if !right.Contains((*node).CanFail) {
		right = readingOneSide(left, right)
	}
	return newDomain(u, kind, left, right).attach(kind, left, right, on)
}

// looksUpElements reports whether an inner join finds rows by the elements of an enclosing query's list. It must stay a
// join: as a step of those rows, the Unnest would need all their pairs with the enclosing rows.
func (u unnester) looksUpElements(kind algebra.Kind, elements, rows *node, on []*expr) bool {
	if kind != algebra.Inner {
		return false
	}
	isOuterList := isConstant(elements) && len(elements.Free()) > 0 && elements.Contains(unnestsList)
	return isOuterList && !isConstant(rows) && len(equalitiesOf(on, elements, rows)) > 0
}

// joinIndependent joins a right side that does not read the left side, on the conditions that have been lifted out of it
// and on others. If two of its parts must equal the same value of the left side, it tells them to equal each other.
// Nothing else may relate them, as with the rows of a subquery and the aggregate of a window over those rows.
func (u unnester) joinIndependent(kind algebra.Kind, left, right *node, lifted, on []*expr) *node {
	keys := equalitiesOf(lifted, left, right)
	isReordered := kind == algebra.Inner && len(lifted) == 0 // orderJoins relates the parts
	if !isReordered && kind != algebra.Full && !right.Contains((*node).CanFail) {
		safe, _ := split(equalitiesOf(on, left, right), func(eq equality) bool { return harmless(eq.r) })
		keys = append(keys, safe...)
	}
	right = algebra.Where(right, equatedOnRight(keys)...)
	return algebra.NewJoin(kind, left, right, slices.Concat(lifted, on)...)
}

// guardsOf returns the conditions of a left join that keep a subquery away from rows for which it could fail.
func guardsOf(kind algebra.Kind, left, right *node, on []*expr) []*expr {
	if kind == algebra.Left && len(right.Free()) > 0 && right.Contains((*node).CanFail) {
		guards, _ := split(on, left.Computes)
		return guards
	}
	return nil
}

// failsOnceSelected reports whether an expression of a subquery can fail for rows that depend on the outer row.
func failsOnceSelected(subquery, outer *node) bool {
	return subquery.Contains(func(n *node) bool {
		return n.CanFail() && slices.ContainsFunc(n.In, func(in *node) bool { return in.Reads(outer) })
	})
}

// needsDomainForLists reports whether a correlated subquery filters by a list that can fail, and should get a domain so
// that the list is tested only for rows with a match. It is false if the domain would spoil a join that seeks its rows or
// forgets them. deferLists then handles the list.
func (u unnester) needsDomainForLists(kind algebra.Kind, outer, subquery *node, on []*expr) bool {
	if !subquery.Contains(filtersByList) || !subquery.Reads(outer) {
		return false
	}
	subquery = algebra.Where(subquery, on...)
	timeMayBound := kind != algebra.Semi && joinsStreams(algebra.NewJoin(kind, outer, subquery))
	boundsByOuterRow := hasComparison(subquery, func(op string, l, r *expr) bool {
		if readsAny(l, outer.Has) == readsAny(r, outer.Has) || !readsColumns(l, r) {
			return false
		}
		isEventTime := outer.EventTime() != 0 && (l.Column == outer.EventTime() || r.Column == outer.EventTime())
		mayEquateWindows := op == "=" && timeMayBound && l.Type.Kind == vec.Time && !isEventTime
		return slices.Contains([]string{"<", "<=", ">", ">="}, op) || mayEquateWindows
	})
	mayHaveInterval := subquery.Contains(joinsStreams) && hasComparison(subquery, func(_ string, l, r *expr) bool {
		return l.Type.Kind == vec.Time && readsColumns(l, r)
	})
	return !boundsByOuterRow && !mayHaveInterval
}

// hasComparison reports whether a filter or a join in a tree has a comparison that satisfies f as one of its conditions.
func hasComparison(tree *node, f func(op string, l, r *expr) bool) bool {
	return tree.Contains(func(n *node) bool {
		return (n.Op == algebra.Filter || n.Op == algebra.Join) && slices.ContainsFunc(n.Exprs, func(c *expr) bool {
			op, l, r, ok := sqlfunc.AsComparison(c)
			return ok && f(op, l, r)
		})
	})
}

func readsColumns(l, r *expr) bool { return len(l.Columns()) > 0 && len(r.Columns()) > 0 }

// joinsStreams reports whether n is a join that has an event time on both sides.
func joinsStreams(n *node) bool {
	return n.Op == algebra.Join && n.In[0].Contains(suppliesEventTime) && n.In[1].Contains(suppliesEventTime)
}

// suppliesEventTime reports whether n is a table with an event time, or a layer that passes one on. A join has no event
// time itself, but chainIntervals can bound a later join by those of its inputs.
func suppliesEventTime(n *node) bool {
	isTime := func(c id) bool {
		_, ok := lagOfTime(n, c)
		return ok
	}
	return n.EventTime() != 0 || n.Op == algebra.Reference && slices.ContainsFunc(algebra.IDs(n.Into), isTime)
}

// peel unnests a join by way of the top node of its right side. It returns nil if it cannot.
func (u unnester) peel(kind algebra.Kind, left, right *node, on []*expr) *node {
	inner := func(right *node) *node { return u.join(algebra.Inner, left, right, nil) }
	switch {
	case right.Op == algebra.Filter:
		return u.join(kind, left, right.In[0], slices.Concat(right.Exprs, on))
	case right.Op == algebra.Single, right.Total:
		return u.joinOneRow(kind, left, right, on)
	case kind == algebra.Inner && right.IsStep():
		return algebra.Where(right.On(inner(right.In[0])), on...)
	case kind == algebra.Inner && right.Op == algebra.Join && right.Kind != algebra.Full:
		return algebra.Where(u.join(right.Kind, inner(right.In[0]), right.In[1], right.Exprs), on...)
	case right.Op == algebra.Project:
		return u.peelProject(kind, left, right, on)
	}
	return nil
}

// joinOneRow joins a right side that has exactly one row for each left row.
func (u unnester) joinOneRow(kind algebra.Kind, left, right *node, on []*expr) *node {
	if kind == algebra.Left && len(on) > 0 {
		return nil
	}
	if right.Total { // the nulls of the outer join stand for the total of no rows
		groups := right.Copy()
		groups.Total = false
		left = u.join(algebra.Left, left, groups, nil)
	}
	if kind == algebra.Anti {
		return algebra.Where(left, sqlfunc.Not(sqlfunc.IsTrue(sqlfunc.And(on...))))
	}
	return algebra.Where(left, on...)
}

// peelProject computes the columns of a Project after a left join, and only for the rows that have a match. An
// expression can then read the left side, and does not fail for a row that matches nothing.
func (u unnester) peelProject(kind algebra.Kind, left, project *node, on []*expr) *node {
	var inlined []*expr
	for _, c := range on {
		inlined = append(inlined, inline(u.columns.Limit, project, c))
	}
	switch {
	case slices.Contains(inlined, nil), project.CanFail() && project.In[0].Reads(left) && !slices.EqualFunc(inlined, on, (*expr).Equal):
		return nil
	case !kind.Pairs():
		return u.join(kind, left, project.In[0], inlined)
	case !slices.ContainsFunc(project.Exprs, func(e *expr) bool { return readsAny(e, left.Has) || sqlfunc.CanFail(e) }):
		return nil
	}
	marked, marker := u.columns.Compute(project.In[0], "matched", sqlfunc.True())
	after := project.On(u.join(kind, left, marked, inlined))
	after.Exprs = nil
	for _, e := range project.Exprs {
		after.Exprs = append(after.Exprs, sqlfunc.If(sqlfunc.NotNull(marked.Ref(marker[0])), e, algebra.Null(e.Type.Type)))
	}
	return after
}

// lift returns n without its conditions that read the columns of outer, and those conditions. ok is false if n reads
// those columns in another way.
func (u unnester) lift(n, outer *node) (_ *node, conditions []*expr, ok bool) {
	if !n.Reads(outer) {
		return n, nil, true
	}
	n = n.On(slices.Clone(n.In)...)
	isInner := n.Op == algebra.Join && n.Kind == algebra.Inner
	var own []*expr
	if n.Op == algebra.Filter || isInner {
		own, n.Exprs = split(n.Exprs, func(c *expr) bool { return readsAny(c, outer.Has) })
	}
	keepsConditions := n.Total || n.Op == algebra.Union || n.Op == algebra.Recursive || n.Kind == algebra.Full
	if keepsConditions || slices.ContainsFunc(n.Uses(), outer.Has) {
		return nil, nil, false
	}
	for i, in := range n.In {
		var lifted []*expr
		if n.In[i], lifted, ok = u.lift(in, outer); !ok || i > 0 && len(lifted) > 0 && !isInner {
			return nil, nil, false
		}
		conditions = append(conditions, lifted...)
	}
	switch n.Op {
	case algebra.Filter:
		n = algebra.Where(n.In[0], n.Exprs...)
	case algebra.Aggregate, algebra.Rank, algebra.Over, algebra.Session:
		ok = u.partition(n, conditions, outer)
	default:
	}
	return n, append(conditions, own...), ok
}

// partition extends the keys of n so that each condition selects whole groups, and rewrites the conditions to read those
// keys. It modifies both, and reports whether it has succeeded.
func (u unnester) partition(n *node, conditions []*expr, outer *node) bool {
	for i, c := range conditions {
		in := n.In[0]
		if own, _ := split(c.Columns(), in.Has); !slices.ContainsFunc(own, func(c id) bool { return !slices.Contains(n.Keys, c) }) {
			continue
		}
		eq, ok := equalityBetween(c, in.Has, func(c id) bool { return !in.Has(c) })
		if !ok || !readsAny(eq.r, outer.Has) {
			return false
		}
		var key []id
		n.In[0], key = u.columns.Compute(in, "key", eq.l)
		n.Keys = algebra.Distinct(slices.Concat(n.Keys, key)...)
		conditions[i] = sqlfunc.Compare("=", n.In[0].Ref(key[0]), eq.r)
		if eq.nullsMatch {
			conditions[i] = sqlfunc.NotDistinct(n.In[0].Ref(key[0]), eq.r)
		}
	}
	return true
}
