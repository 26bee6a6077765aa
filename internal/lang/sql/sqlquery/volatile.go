package sqlquery

import (
	"slices"
	"sync/atomic"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// An ad hoc query can call volatile functions, such as random() and set_config. Each call must be made once for each row
// that reaches it, although the binder and the planner repeat expressions, copy subtrees and reorder joins. So a call
// gets a column of its own, and its rows become a shared subtree before anything can copy or move them. A shared subtree
// is planned on its own, and computed once.

// callOnce moves a volatile call into a step of the scope, and returns its column.
func (s *scope) callOnce(call *ast.FuncCall, v sqlfunc.Value) sqlfunc.Value {
	mayHaveEffect := len(call.GetArgs()) > 0
	switch {
	case s.evaluatedOnce, mayHaveEffect && s.isFinalResult():
		return v
	case s.checked(v).Bad() || s.failed():
		return sqlfunc.Value{}
	}
	x := v.X
	afterLimit := mayHaveEffect && s.isLimitedResult()
	first := s
	if afterLimit { // the call stays in its expression, which decides whether it is reached
		first = s.parent
	}
	for enclosing := first; enclosing != nil && mayHaveEffect; enclosing = enclosing.parent {
		x = sqlfunc.If(s.Reached(enclosing), x, algebra.Null(x.Type.Type))
	}
	s.volatile = true
	if afterLimit {
		v.X = x
		return v
	}
	into := s.ids.New(v.X.Text, x.Type.Type)
	s.steps.add(&algebra.Node{Op: algebra.Project, Exprs: []*expr{x}, Into: []algebra.Column{into}})
	return sqlfunc.Column(into.ID, into.Name, v.Type, mayHaveEffect)
}

// isFinalResult reports whether the scope binds results that the reader computes, after ORDER BY and LIMIT.
func (s *scope) isFinalResult() bool {
	return s.stmt == s.outermost.stmt && s.windows != nil && len(s.stmt.DistinctClause) == 0
}

// isLimitedResult reports whether the scope binds results of a query with a LIMIT. settledQuery makes their calls, so
// they are made only for the rows that remain.
func (s *scope) isLimitedResult() bool {
	return s.stmt.LimitCount != nil && s.windows != nil && len(s.stmt.DistinctClause) == 0
}

// varies reports whether two copies of a tree could have different rows.
func (b *binder) varies(tree *algebra.Node) bool {
	return b.volatile && !b.failed() && tree.Contains(func(n *algebra.Node) bool {
		return n.Volatile() || n.Op == algebra.Shared && slices.Contains(b.varying, n.Name)
	})
}

// settledQuery returns the result of a query with its volatile calls settled.
func (k *block) settledQuery(r relation) relation {
	if k.volatile && k.stmt != k.outermost.stmt {
		r = k.computedUnless(r, func(x *expr) bool { return !x.Volatile() })
	}
	switch {
	case !k.varies(r.node):
		return r
	case k.stmt == k.outermost.stmt: // nothing copies it
		r.node = k.settledJoins(r.node)
		return r
	}
	// The results may be all that reads an enclosing query. A literal must keep its unknown type.
	r = k.computedUnless(r, func(x *expr) bool { return x.Op == scalar.Constant })
	r.node = k.shareVarying(k.settledJoins(r.node))
	return r
}

// computedUnless is like binder.computed, but leaves a column unchanged if stays returns true for its expression.
func (b *binder) computedUnless(r relation, stays func(*expr) bool) relation {
	all := slices.Clone(r.columns)
	var positions []int
	r.columns = nil
	for i, c := range all {
		if c.Bad() || !stays(c.X) {
			r.columns = append(r.columns, c)
			positions = append(positions, i)
		}
	}
	r = b.computed(r)
	for i, at := range positions {
		all[at] = r.columns[i]
	}
	r.columns = all
	return r
}

// settled returns a tree whose copies all have the same rows.
func (b *binder) settled(n *algebra.Node) *algebra.Node {
	if !b.varies(n) {
		return n
	}
	n = b.shareVarying(b.settledJoins(n))
	b.checkCopy(n)
	return n
}

// checkCopy reports an error if a tree that may be copied still has volatile calls. That happens in a recursive query,
// where shareVarying cannot share the tree.
func (b *binder) checkCopy(n *algebra.Node) {
	if !b.failed() && n.Contains((*algebra.Node).Volatile) {
		b.Errorf(pgerror.FeatureNotSupported, b.at, "call it at the end of the SELECT list",
			"a recursive query cannot call a volatile function, such as random(), before a window or a correlated subquery")
	}
}

// shareVarying shares a tree that varies, unless it reads the working table of a recursive query.
func (b *binder) shareVarying(n *algebra.Node) *algebra.Node {
	if !b.varies(n) {
		return n
	}
	ref := b.ids.Share(n)
	if ref.Op == algebra.Shared && len(ref.Keys) > 0 {
		b.varying = append(b.varying, ref.Name)
	}
	return ref
}

// settledJoins settles the inputs of each join in a tree.
func (b *binder) settledJoins(tree *algebra.Node) *algebra.Node {
	return tree.Rewrite(func(n *algebra.Node) *algebra.Node {
		if n.Op != algebra.Join {
			return n
		}
		left, right := n.In[0], b.shareVarying(n.In[1])
		if right.Op == algebra.Shared && right.Reads(left) && b.varies(right) && len(left.WorkingTables()) == 0 {
			// A subquery is evaluated once for each distinct value that it reads, so this one also reads a row number.
			var number []algebra.ID
			left, number = b.ids.Compute(left, "row", nextNumber())
			right = right.Copy()
			right.Keys = slices.Concat(right.Keys, number)
		}
		left = b.shareVarying(left)
		if right.Reads(left) {
			b.checkCopy(left)
		}
		return n.On(left, right)
	})
}

// nextNumber returns an expression that never has the same value twice.
func nextNumber() *expr {
	var last atomic.Int64
	return sqlfunc.VolatileClosure("next_number", sqlfunc.Int8, nil, func([]value.Value) (value.Value, error) {
		return value.IntOf(last.Add(1)), nil
	}).X
}

// sameResult returns the index of the first result of a query that is written like an item of ORDER BY, GROUP BY
// or DISTINCT ON, or -1. Binding the item again would make its volatile and set-returning calls a second time.
func (k *block) sameResult(n *ast.Node) int {
	isStored := !k.AdHoc || k.View != "" // its plan binds other items again
	if n.GetColumnRef() != nil || isStored && !k.callsSetOrRoutine(n) {
		return -1
	}
	return slices.IndexFunc(k.results, func(t *target) bool { return parse.Equal(t.node, n) })
}
