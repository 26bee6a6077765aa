package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// foldLists replaces the join with a subquery that reads no table by expressions over lists, which need no state. Such a
// subquery typically aggregates, searches or ranks the elements of an array or a document in the outer row. The rule
// leaves to unnestSubqueries what a lister cannot express, such as an aggregate with OVER.
func foldLists(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	return folder{columns}.rewrite(root, nil, nil)
}

type folder struct{ columns *algebra.Columns }

// rewrite folds the subqueries of a tree, innermost first. The nodes above it read the given columns, and test the
// given conditions.
func (f folder) rewrite(n *node, read []id, conditions []*expr) *node {
	if n.Op == algebra.View { // its plan must not depend on its readers
		read, conditions = readOfView(n, read), nil
	}
	if n.Op == algebra.Filter || n.Op == algebra.Join {
		conditions = slices.Concat(conditions, n.Exprs)
	}
	n = belowCrossJoin(n, conditions)
	below := slices.Concat(read, n.Uses())
	n = n.On(slices.Clone(n.In)...)
	for i, in := range slices.Backward(n.In) {
		n.In[i] = f.rewrite(in, below, conditions)
		below = append(below, in.Free()...) // a join's right side may read its left side
	}
	isSteps := n.Kind == algebra.Inner && isConstant(n.In[1]) // unnestSubqueries needs no state for those either
	if !joinsOwnRows(n) || isSteps || searchesForEachElement(n) {
		return n
	}
	l := &lister{columns: f.columns}
	isCorrelated := len(n.In[0].Free()) > 0 // unnestSubqueries joins such rows to those of the enclosing query
	folded := l.join(n.On(belowList(n.In[0], isCorrelated), n.In[1]), read)
	if !l.refused {
		return folded
	}
	return n
}

// readOfView returns those of the columns that its readers take from a view. That can include the position of a list's
// element, which is not one of the view's own columns, but orders the input of an aggregate.
func readOfView(view *node, read []id) []id {
	own, _ := split(read, view.Has)
	return own
}

// joinsOwnRows reports whether the right side of a join is computed from the left row alone. It is false if the left
// row only selects among constant rows, which a join finds by their key.
func joinsOwnRows(n *node) bool {
	if n.Op != algebra.Join || n.Kind == algebra.Full || n.ReadsClock() || isImpureJoin(n) {
		return false
	}
	readsOutside := func(x *node) bool { return x.IsInput() || x.ReadsClock() || impureCalls.Matches(x) }
	readsLeft := func(x *node) bool { return x.Op != algebra.Filter && slices.ContainsFunc(x.Uses(), n.In[0].Has) }
	return !n.In[1].Contains(readsOutside) && n.In[1].Contains(readsLeft)
}

// belowCrossJoin regroups "(a, b), unnest(a.list)" as "(a, unnest(a.list)), b" if no condition relates a and b. No join
// is moved through the steps that the list becomes, so a and b would otherwise be joined without a key.
func belowCrossJoin(n *node, conditions []*expr) *node {
	if !joinsOwnRows(n) || isConstant(n.In[1]) && !n.In[1].Contains(unnestsList) {
		return n
	}
	cross := n.In[0]
	if cross.Op != algebra.Join || cross.Kind != algebra.Inner || len(cross.Exprs) > 0 || cross.In[1].Reads(cross.In[0]) {
		return n
	}
	for _, c := range conditions {
		if cross.Computes(c) && readsAny(c, cross.In[0].Has) && readsAny(c, cross.In[1].Has) {
			return n
		}
	}
	needed, _ := split(slices.Concat(n.In[1].Free(), n.Uses()), cross.Has)
	switch a, b := cross.In[0], cross.In[1]; {
	case a.HasAll(needed) && mayPrecede(n.On(a, n.In[1]), b, conditions):
		return cross.On(n.On(a, movedEarly(n.In[1])), b)
	case b.HasAll(needed) && mayPrecede(n.On(b, n.In[1]), a, conditions):
		return cross.On(a, n.On(b, movedEarly(n.In[1])))
	}
	return n
}

// mayPrecede reports whether a lateral join may be computed before the join with other. It then also sees the rows that
// have no partner there, so one that can fail goes first only if it supplies the key of that join, and guardLists
// can guard it.
func mayPrecede(lateral, other *node, conditions []*expr) bool {
	canFail := lateral.CanFail() || lateral.In[1].Contains((*node).CanFail)
	isSteps := lateral.Kind == algebra.Inner && isConstant(lateral.In[1])
	return !canFail || isSteps && len(equalitiesOf(conditions, lateral, other)) > 0
}

// searchesForEachElement reports whether a join looks up each element of one list in another list of the same row. An
// expression would compare all pairs.
func searchesForEachElement(n *node) bool {
	left, right := n.In[0], n.In[1]
	var lists []id
	right.Contains(func(x *node) bool {
		if unnestsList(x) {
			own, _ := split(x.Uses(), left.Has)
			lists = append(lists, own...)
		}
		return false
	})
	return len(lists) > 0 && left.Contains(func(x *node) bool {
		repeatsLists := x.Op == algebra.Join && x.In[0].HasAll(lists) && x.In[1].Contains(unnestsList)
		return repeatsLists && algebra.Where(right, n.Exprs...).Contains(func(filter *node) bool {
			return filter.Op == algebra.Filter && len(equalitiesOf(filter.Exprs, x.In[1], filter)) > 0
		})
	})
}

// join returns the rows of a join that joinsOwnRows as steps after its left side.
func (l *lister) join(n *node, read []id) *node {
	left, right := n.In[0], n.In[1]
	rows := l.rows(algebra.Where(right, n.Exprs...), read)
	if l.refused {
		return nil
	}
	if !n.Kind.Pairs() {
		count := sqlfunc.AggregateRows(aggfunc.Count, l.each(rows, sqlfunc.True()), types.Int.Type)
		if n.Kind == algebra.Anti {
			return algebra.Where(left, sqlfunc.Compare("=", count, algebra.Int(0)))
		}
		return algebra.Where(left, sqlfunc.Compare(">", count, algebra.Int(0)))
	}
	into, _ := split(right.Output(), func(c algebra.Column) bool { return slices.Contains(read, c.ID) })
	if len(rows.loops) == 0 && len(rows.guards) == 0 {
		return project(left, into, rows.of(algebra.IDs(into)))
	}

	rows = l.flattened(rows, read)
	element := rows.loops[0].element
	mayMove := len(n.Free()) > 0 || isConstant(left)
	var m matches
	if n.Kind == algebra.Left && !right.Unique() && !mayMove {
		m = l.paddedMatches(left, l.each(rows, element.Ref()))
	} else {
		m = l.tupleMatches(n, rows)
	}
	var values []*expr
	for _, c := range into {
		v := l.substitute(rows.values[c.ID], columnValues{element.ID: m.element})
		values = append(values, sqlfunc.If(m.found, v, algebra.Null(c.Type)))
	}
	// The keys would not hold if a later rule moved these steps onto other rows.
	if right.Unique() || mayMove {
		return project(m.rows, into, values)
	}
	known := keysOfLateral(n, algebra.IDs(into))
	return &node{Op: algebra.Project, In: []*node{m.rows}, Into: into, Exprs: values, Known: known}
}

// matches is the left side of a join, with a row for each element that matches.
type matches struct {
	rows    *node
	element *expr
	found   *expr // not true in the row that a left join makes if nothing matches
}

// paddedMatches returns the matches of a left join with the elements of a list. It needs much less memory for each
// element than tupleMatches, but reads the list twice, so it does not suit steps that may be folded again.
func (l *lister) paddedMatches(left *node, elements *expr) matches {
	list := l.columns.New("list", elements.Type.Type)
	found := l.columns.New("found", types.Bool.Type)
	element := l.elementOf(elements)
	rows := project(left, []algebra.Column{list}, []*expr{elements})
	rows = project(rows, []algebra.Column{found}, []*expr{notEmpty(list.Ref())})
	oneNull := scalar.NewConstant(scalar.Source{}, list.Type, value.ListOf([]value.Value{value.NullValue()}))
	padded := sqlfunc.If(found.Ref(), list.Ref(), oneNull)
	rows = &node{Op: algebra.Unnest, In: []*node{rows}, Exprs: []*expr{padded}, Into: []algebra.Column{element}}
	return matches{rows: rows, element: element.Ref(), found: found.Ref()}
}

// notEmpty returns the condition that a list has an element, which may be null. It cannot fail.
func notEmpty(list *expr) *expr {
	return new(scalar.Builder).Lambda(list.Source, "any", list, 0, func(types.Type) *expr { return sqlfunc.True() })
}

// isNotEmpty recognizes the result of notEmpty.
func isNotEmpty(e *expr) bool {
	return e.Op == scalar.Lambda && e.Name == "any" && e.Args[1].Equal(sqlfunc.True())
}

// tupleMatches returns the matches of a join with flattened rows. It wraps each element in a tuple, to tell a null
// element from no match.
func (l *lister) tupleMatches(join *node, rows *listedRows) matches {
	element := rows.loops[0].element
	tuples := l.each(rows, sqlfunc.Tuple(element.Ref()))
	match := l.elementOf(tuples)
	return matches{
		rows:    withMatches(join, match, tuples),
		element: sqlfunc.TupleField(match.Ref(), 0, element.Type),
		found:   sqlfunc.NotNull(match.Ref()),
	}
}

// withMatches returns the left side of a join with a row for each of the tuples, which is in the column match.
func withMatches(join *node, match algebra.Column, tuples *expr) *node {
	left, into := join.In[0], []algebra.Column{match}
	if join.In[1].Unique() {
		first := project(left, into, []*expr{sqlfunc.FirstRow(tuples)})
		if join.Kind == algebra.Left {
			return first
		}
		return algebra.Where(first, sqlfunc.NotNull(match.Ref()))
	}
	if join.Kind == algebra.Left {
		tuples = sqlfunc.PadRows(tuples)
	}
	return &node{Op: algebra.Unnest, In: []*node{left}, Exprs: []*expr{tuples}, Into: into}
}

// project returns n with further columns.
func project(n *node, into []algebra.Column, values []*expr) *node {
	if len(into) == 0 {
		return n
	}
	return &node{Op: algebra.Project, In: []*node{n}, Into: into, Exprs: values}
}
