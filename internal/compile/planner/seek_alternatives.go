package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// seekAlternatives gives keys to a join on a.email = b.email OR a.phone = b.phone. Each side repeats its rows for each
// alternative, with the number and the key of that alternative, and the join matches those. A pair counts only under the
// first alternative that it satisfies.
//
// Other joins than inner ones must know whether a left row has a match under any alternative. They find the matches of
// each distinct set of values that their conditions read of the left side, and join the left rows to those.
func seekAlternatives(root *node, columns *algebra.Columns) *node {
	s := alternativeSeeker{columns}
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Join {
			return n
		}
		return s.join(n)
	})
}

type alternativeSeeker struct{ columns *algebra.Columns }

// join rewrites a join to seek its alternatives. It returns the join unchanged if it has none that are worth seeking.
func (s alternativeSeeker) join(n *node) *node {
	if alternativesOf(n.Exprs, n.In[0], n.In[1]) == nil || isImpureJoin(n) || n.ReadsClock() || s.isNarrow(n) {
		return n
	}
	if n.Kind == algebra.Inner {
		return s.byEach(algebra.Inner, n.In[0], n.In[1], n.Exprs).WithKeysOf(n)
	}
	return s.byValues(n)
}

// isNarrow reports whether something other than the alternatives keeps a join from testing all pairs.
func (s alternativeSeeker) isNarrow(n *node) bool {
	left, right := n.In[0], n.In[1]
	if left.Unique(matchedColumns(n.Exprs, right, left)...) || right.Unique(matchedColumns(n.Exprs, left, right)...) {
		return true
	}
	if between, _ := interval(n.Exprs, left.EventTime(), right.EventTime()); between != nil {
		return true
	}
	// By a key that all alternatives have, an ad hoc query may read an index, and closeKeys may bound the join.
	needsPlainKey := s.columns.Once || windows.Finds(left) && windows.Finds(right)
	return needsPlainKey && len(equalitiesOf(n.Exprs, left, right)) > 0
}

// byEach joins the copies of both sides. A semi join keeps a copy of a left row for each alternative that has a match.
func (s alternativeSeeker) byEach(kind algebra.Kind, left, right *node, on []*expr) *node {
	alternatives := alternativesOf(on, left, right)
	left, leftKey := s.repeat(left, 0, alternatives)
	right, rightKey := s.repeat(right, 1, alternatives)
	if !slices.ContainsFunc(alternatives, func(a alternative) bool { return a.partial }) {
		_, on = split(on, alternatives[0].of.Equal)
	}
	conditions := algebra.Matching(left, leftKey, right, rightKey)
	if kind == algebra.Inner || slices.ContainsFunc(on, sqlfunc.CanFail) { // a pair must not fail twice either
		conditions = append(conditions, sqlfunc.Compare("=", left.Ref(leftKey[0]), firstSatisfied(alternatives)))
	}
	return algebra.NewJoin(kind, left, right, append(conditions, on...)...)
}

// firstSatisfied returns the lowest number of an alternative that a pair satisfies, given that it satisfies one.
func firstSatisfied(alternatives []alternative) *expr {
	first := algebra.Int(int64(len(alternatives)))
	for i, a := range slices.Backward(alternatives[:len(alternatives)-1]) {
		first = sqlfunc.If(a.condition(), algebra.Int(int64(i+1)), first)
	}
	return first
}

// repeat returns each row of a side once for each alternative that admits it, and the key of those copies. The key
// holds the number of the alternative, from 1, and then the keys of all alternatives. In each copy, the keys of the
// other alternatives are null.
func (s alternativeSeeker) repeat(rows *node, side int, alternatives []alternative) (*node, []id) {
	number := s.columns.New("alternative", types.Int.Type)
	key := []*expr{number.Ref()}
	var numbers, admitted []*expr
	for i, a := range alternatives {
		numbers = append(numbers, algebra.Int(int64(i+1)))
		isOwn := sqlfunc.Compare("=", number.Ref(), numbers[i])
		admitted = append(admitted, sqlfunc.And(isOwn, a.admits(side)))
		for _, eq := range a.keys {
			e := eq.operand(side)
			key = append(key, sqlfunc.If(isOwn, e, algebra.Null(e.Type.Type)))
		}
	}
	copies := &node{Op: algebra.Unnest, In: []*node{rows}, Exprs: []*expr{algebra.List(numbers)}, Into: []algebra.Column{number}}
	copies.Distinct = true
	return s.columns.Compute(algebra.Where(copies, sqlfunc.Or(admitted...)), "key", key...)
}

// byValues rewrites a join that is not inner. It returns the join itself if it cannot.
func (s alternativeSeeker) byValues(n *node) *node {
	left, right := n.In[0], n.In[1]
	read, _ := split(algebra.Distinct(algebra.ColumnsOf(n.Exprs...)...), left.Has)
	source := withoutSubqueries(left, read, false)
	if !canCopy(source) || slices.ContainsFunc(n.Exprs, func(c *expr) bool { return tellsEqualKeysApart(c, left) }) {
		return n
	}
	values, renamed := s.columns.Clone(&node{Op: algebra.Aggregate, In: []*node{source}, Keys: read})
	on := renamed.Exprs(n.Exprs)
	same := algebra.Matching(left, read, values, values.Keys)
	switch n.Kind {
	case algebra.Left:
		return algebra.NewJoin(n.Kind, left, s.byEach(algebra.Inner, values, right, on), same...).WithKeysOf(n)
	case algebra.Full: // the markers keep a right row without a match from matching a left row of nulls
		left, leftMarker := s.columns.Compute(left, "present", sqlfunc.True())
		values, marker := s.columns.Compute(values, "matched", sqlfunc.True())
		matches := s.join(algebra.NewJoin(algebra.Left, right, values, on...))
		return algebra.NewJoin(n.Kind, left, matches, append(same, algebra.Matching(left, leftMarker, values, marker)...)...)
	default:
		return algebra.NewJoin(n.Kind, left, s.byEach(algebra.Semi, values, right, on), same...)
	}
}

// canCopy reports whether a copy of a tree has the same rows, and leaves room in the plan.
func canCopy(n *node) bool { return n.Size() <= MaxNodes/10 && !impureCalls.Finds(n) }

var impureCalls = &algebra.Search{Matches: func(n *node) bool {
	return slices.ContainsFunc(n.Expressions(), func(e *expr) bool { return !e.Deterministic() })
}}

// tellsEqualKeysApart reports whether an expression may differ for two rows whose columns make the same key. The floats 0
// and -0 do so, and some values without a declared type.
func tellsEqualKeysApart(e *expr, rows *node) bool {
	isInexact := func(c id) bool {
		if !rows.Has(c) {
			return false
		}
		t := rows.Column(c).Type
		return t.Kind == vec.Float || t.Elem == vec.Float || t.Kind == vec.Any
	}
	for part := range e.Nodes() {
		if part.Func != nil && !sqlfunc.IgnoresSignOfZero(part) && readsAny(part, isInexact) {
			return true
		}
	}
	return false
}
