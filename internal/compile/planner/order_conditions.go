package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// orderConditions makes each filter and join test the conditions that cannot fail before those that can. In
// value::int > 1 AND name = 'retries', the cast then sees only the rows with that name. Both groups keep their order.
// It does the same within expressions, such as the FILTER of an aggregate.
func orderConditions(root *node, columns *algebra.Columns) *node {
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Table {
			n = n.WithExpressions(orderOperands)
		}
		if n.Op != algebra.Filter && n.Op != algebra.Join {
			return n
		}
		risky := map[id]bool{}
		if n.Op == algebra.Filter {
			addRiskyColumns(risky, n.In[0])
		}
		late, early := split(n.Exprs, func(c *expr) bool { return isRisky(c, risky) })
		if n.Op == algebra.Filter && columns.Once && len(late) > 0 {
			return algebra.Where(filterEarly(n.In[0], early), late...)
		}
		n.Exprs = slices.Concat(early, late)
		return n
	})
}

// orderOperands moves the operands that can fail to the end of each AND and OR in an expression.
func orderOperands(e *expr) *expr {
	switch e.Op {
	case scalar.And:
		return orderChain(e, sqlfunc.Conjuncts(e), sqlfunc.And)
	case scalar.Or:
		return orderChain(e, sqlfunc.Disjuncts(e), sqlfunc.Or)
	default:
		args := orderEach(e.Args)
		if slices.Equal(args, e.Args) {
			return e
		}
		ordered := *e
		ordered.Args = args
		return &ordered
	}
}

// orderChain reorders the operands of a chain of ANDs or of ORs, so that those which can fail come last. It returns a
// chain that is already in order unchanged, which preserves its digest.
func orderChain(chain *expr, operands []*expr, combine func(...*expr) *expr) *expr {
	late, early := split(operands, sqlfunc.CanFailOnValues)
	ordered := slices.Concat(early, orderEach(late))
	if slices.Equal(ordered, operands) {
		return chain
	}
	return combine(ordered...)
}

func orderEach(all []*expr) []*expr {
	ordered := make([]*expr, len(all))
	for i, e := range all {
		ordered[i] = orderOperands(e)
	}
	return ordered
}

// filterEarly tests conditions below the projections at the top of a tree where it can. A query that runs once needs
// that, because it computes a column for all rows of its Project.
func filterEarly(n *node, conditions []*expr) *node {
	if n.Op != algebra.Project {
		return algebra.Where(n, conditions...)
	}
	below, above := split(conditions, n.In[0].Computes)
	return algebra.Where(n.On(filterEarly(n.In[0], below)), above...)
}

// isRisky reports whether an expression can fail, or reads one of the given columns.
func isRisky(e *expr, risky map[id]bool) bool {
	return sqlfunc.CanFailOnValues(e) || readsAny(e, func(c id) bool { return risky[c] })
}

// addRiskyColumns adds the columns that the steps at the top of a tree can fail to compute. A column is computed when a
// condition first reads it, so that condition can fail too.
func addRiskyColumns(risky map[id]bool, n *node) {
	if !n.IsStep() {
		return
	}
	addRiskyColumns(risky, n.In[0])
	if n.Op == algebra.Project {
		for i, e := range n.Exprs {
			risky[n.Into[i].ID] = isRisky(e, risky)
		}
	}
}

// HasOrderedConditions reports whether a plan tests the conditions that cannot fail before those that can.
func HasOrderedConditions(root *algebra.Node) bool {
	return isEvaluatedAlike(root, orderConditions(root, new(algebra.Columns)))
}

// isEvaluatedAlike compares the expressions of two trees of the same shape.
func isEvaluatedAlike(a, b *node) bool {
	return slices.EqualFunc(a.Expressions(), b.Expressions(), (*expr).Equal) && slices.EqualFunc(a.In, b.In, isEvaluatedAlike)
}
