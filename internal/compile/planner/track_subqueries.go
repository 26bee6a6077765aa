package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// trackSubqueries moves each comparison with a subquery of one row into a Track. A change of that row then reads only
// the rows between its old and its new value, where a join would read all. pruneColumns drops the join if nothing else
// reads the subquery.
func trackSubqueries(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	t := subqueryTracker{columns: columns, computed: computedWith(root), copies: map[id]algebra.Renaming{}}
	return root.Rewrite(t.rewrite)
}

type subqueryTracker struct {
	columns *algebra.Columns
	// computed has the columns that are read other than by a comparison.
	computed map[id]bool
	// copies has the latest copy of each subquery, by the first column of the original.
	copies map[id]algebra.Renaming
}

// computedWith returns the columns that a tree reads other than in a comparison.
func computedWith(root *node) map[id]bool {
	all := map[id]bool{}
	var visit func(e *expr)
	visit = func(e *expr) {
		all[e.Column] = true
		if e.Op != scalar.Compare {
			for _, a := range e.Args {
				visit(a)
			}
		}
	}
	root.Contains(func(n *node) bool {
		for _, e := range n.Expressions() {
			if n.Op != algebra.Table && !n.Unique() {
				visit(e)
			}
		}
		return false
	})
	for _, c := range root.Uses() {
		all[c] = true
	}
	return all
}

// rewrite handles a node whose inputs have been handled.
func (t subqueryTracker) rewrite(n *node) *node {
	switch {
	case n.Op == algebra.Join:
		return t.join(n)
	case n.Op == algebra.Track, len(n.In) != 1, len(n.Expressions()) == 0:
		return n
	}
	in := n.In[0]
	// A filter spares the join some rows. Elsewhere a Track is useless if the join stays.
	return n.WithExpressions(func(e *expr) *expr { return t.tracked(&in, e, n.Op == algebra.Filter) }).On(in)
}

// join handles the conditions of a join as those of a filter over its pairs.
func (t subqueryTracker) join(n *node) *node {
	left := n.In[0]
	right := n.In[1]
	on := n.Exprs
	hasKey := slices.ContainsFunc(on, func(c *expr) bool {
		_, ok := equalityBetween(c, left.Has, right.Has)
		return ok
	})
	if hasKey || len(on) == 0 || n.Kind == algebra.Left || n.Kind == algebra.Full || mayOnlyAppend(n) {
		return n
	}
	if n.Kind == algebra.Inner && left.Unique() {
		left, right = right, left
	}
	if !n.Kind.Pairs() && !right.Unique() {
		right, on = t.extreme(left, right, on)
	}
	// The conditions drop the nulls of a left join, which has the advantage that it can be pruned.
	kind := algebra.Inner
	if right.Unique() && sqlfunc.Rejects(sqlfunc.And(on...), right.Has) {
		kind = algebra.Left
	}
	if !right.Unique() && n.Kind != algebra.Inner || n.Kind == algebra.Anti && kind != algebra.Left {
		return n
	}
	pairs := algebra.NewJoin(kind, left, right)
	in, conditions := pairs, []*expr(nil)
	for _, c := range on {
		conditions = append(conditions, t.tracked(&in, c, true))
	}
	switch {
	case in == pairs:
		return n
	case n.Kind == algebra.Anti:
		return algebra.Where(in, sqlfunc.Not(sqlfunc.IsTrue(sqlfunc.And(conditions...))))
	}
	return algebra.Where(in, conditions...)
}

// mayOnlyAppend reports whether the rows of a join may turn out to be append-only. A Track would lose that property.
func mayOnlyAppend(n *node) bool {
	return n.AppendOnly() || windows.Finds(n.In[1]) && !n.In[1].Unique()
}

// windows finds windows and sessions, both as they are bound and in the plan of a layer.
var windows = &algebra.Search{Matches: func(n *node) bool { return n.Windows != algebra.Windows{} }}

// extreme rewrites "some row is less than x" as "the least row is less than x". It returns its arguments for a semi or
// anti join with other conditions.
func (t subqueryTracker) extreme(left, right *node, on []*expr) (*node, []*expr) {
	c := sqlfunc.AgainstBound(on[0], left.Computes, right.Computes)
	if len(on) > 1 || c == nil || !c.Deterministic() {
		return right, on
	}
	op, x, bound, _ := sqlfunc.AsComparison(c)
	fn := map[string]*aggfunc.Func{">": aggfunc.Min, ">=": aggfunc.Min, "<": aggfunc.Max, "<=": aggfunc.Max}[op]
	if fn == nil || !slices.Contains([]vec.Kind{vec.Int, vec.Float, vec.Decimal, vec.String, vec.Time}, bound.Type.Kind) {
		return right, on
	}
	into := t.columns.New(fn.Name, bound.Type.Type)
	total := &node{
		Op: algebra.Aggregate, In: []*node{right}, Calls: []algebra.Call{{Fn: fn.Name, Args: []*expr{bound}}},
		Into: []algebra.Column{into}, Settings: algebra.Settings{Total: true},
	}
	return total, []*expr{sqlfunc.Compare(op, x, into.Ref())}
}

// tracked replaces the comparisons with subqueries that are joined in below in, and makes in track them. Unless always
// is set, it leaves those whose subquery is also needed as a value.
func (t subqueryTracker) tracked(in **node, e *expr, always bool) *expr {
	return e.Rewrite(func(x *expr) *expr {
		if x.Op != scalar.Compare || !sqlfunc.StandsAlone(x) || !x.Deterministic() || sqlfunc.ReadsClock(x) {
			return x
		}
		for _, operand := range x.Args {
			read := operand.Columns()
			if len(read) == 0 || !always && readsAny(operand, func(c id) bool { return t.computed[c] }) {
				continue
			}
			if extended, outcome := t.extend(*in, x, read[0]); extended != nil {
				*in = extended
				return sqlfunc.Outcome(outcome.Ref(), x)
			}
		}
		return x
	})
}

// extend finds the join below n that adds column c of a subquery, and tracks a comparison with that subquery on the
// other side of the join. It returns nil if there is none.
func (t subqueryTracker) extend(n *node, comparison *expr, c id) (_ *node, outcome algebra.Column) {
	side := slices.IndexFunc(n.In, func(in *node) bool { return in.Has(c) })
	if side < 0 {
		return nil, outcome
	}
	var extended *node
	addsRow := n.Op == algebra.Join && len(n.Exprs) == 0 && (n.Kind == algebra.Inner || n.Kind == algebra.Left && side == 1)
	switch {
	case addsRow && n.In[side].Unique():
		extended, outcome = t.track(n.In[1-side], n.In[side], comparison)
		if extended != nil && hasOneRow(n.In[side]) { // only a left join can be pruned
			return algebra.NewJoin(algebra.Left, extended, n.In[side]), outcome
		}
		side = 1 - side
	case passingInput(n, c) == side:
		extended, outcome = t.extend(n.In[side], comparison, c)
	}
	if extended == nil {
		return nil, outcome
	}
	n = n.On(slices.Clone(n.In)...)
	n.In[side] = extended
	return n, outcome
}

// track returns rows with the outcome of a comparison with a subquery of at most one row. It returns nil if the
// comparison has another form, or if nothing would be gained.
func (t subqueryTracker) track(rows, subquery *node, comparison *expr) (_ *node, outcome algebra.Column) {
	isValue := func(x *expr) bool { return rows.Computes(x) && len(x.Columns()) > 0 }
	isBound := func(x *expr) bool { return subquery.Computes(x) && len(x.Columns()) > 0 }
	comparison = sqlfunc.AgainstBound(comparison, isValue, isBound)
	if comparison == nil || rows.Unique() || subquery.AppendOnly() || isConstant(subquery) {
		return nil, outcome
	}
	// The bound of a Track is null while the subquery has no row.
	needsRow := !hasOneRow(subquery) && !sqlfunc.Strict(comparison.Args[1], subquery.Has)
	original := subquery.Output()[0].ID
	known := t.copies[original].Expr(comparison)
	tracksIt := rows.Op == algebra.Track && len(rows.In) == 2 && rows.In[1].Computes(known.Args[1])
	if tracksIt && !needsRow && len(rows.Exprs) < maxOrdered && rows.In[0].Computes(known.Args[0]) {
		return withTest(t.columns, rows, known)
	}
	bounds, renamed := t.columns.Clone(t.columns.ShareLarge(subquery))
	if needsRow {
		bounds = algebra.NewJoin(algebra.Left, &node{Op: algebra.Single}, bounds)
	}
	t.copies[original] = renamed
	return withTest(t.columns, &node{Op: algebra.Track, In: []*node{rows, bounds}}, renamed.Expr(comparison))
}

// hasOneRow reports whether a tree always has exactly one row.
func hasOneRow(n *node) bool {
	if n.Op == algebra.Reference {
		return hasOneRow(n.Layer.Root)
	}
	return n.Op == algebra.Single || n.Total || (n.Op == algebra.Project || n.Op == algebra.View) && hasOneRow(n.In[0])
}
