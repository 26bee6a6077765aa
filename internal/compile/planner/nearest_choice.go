package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// maxNearest is the highest limit for which a join is narrowed. A changed row moves the intervals of as many other rows
// as the limit.
const maxNearest = 1000

// choice describes a node that needs only the best rows of each group.
type choice struct {
	groups []*expr
	limit  int64
	// order is the sort order of a Rank. keepsTies says that the Rank keeps all rows that tie.
	order     []preference
	keepsTies bool
	// extremes are the arguments of an Aggregate. Without them and without an order, any one row will do.
	extremes []preference
	// tested has what filters and joins read between the node and the current one. They could drop the best row.
	tested []*expr
	// extensions are the left joins between the choosing node and the current node, topmost first. They drop no row.
	extensions []extension
}

// extension is the right side of a left join, and the values by which its rows are found.
type extension struct {
	rows *node
	by   []*expr
}

// preference is a sort value, together with the direction in which it makes a row better. Null is the least value.
type preference struct {
	value *expr
	merit sqlfunc.Direction
}

// choiceOf describes a Rank or an Aggregate. ok is false if it needs all its rows.
func choiceOf(n *node) (c choice, ok bool) {
	in := n.In[0]
	c = choice{groups: refs(in, n.Keys), limit: max(n.Limit, 1)}
	for _, s := range n.Order {
		p := preference{in.Ref(s.Column), sqlfunc.Falling}
		if s.Descending {
			p.merit = sqlfunc.Rising
		}
		c.order = append(c.order, p)
	}
	for _, tie := range refs(in, n.Ties) {
		c.order = append(c.order, preference{tie, sqlfunc.Falling})
	}
	if n.Op == algebra.Rank {
		c.keepsTies = n.Ranking != algebra.RowNumber
		return c, len(c.order) > 0 && n.Limit > 0 && n.Limit <= maxNearest && n.Closes == nil
	}
	for _, call := range n.Calls {
		switch call.Fn {
		case aggfunc.Min.Name:
			c.extremes = append(c.extremes, preference{call.Args[0], sqlfunc.Falling})
		case aggfunc.Max.Name:
			c.extremes = append(c.extremes, preference{call.Args[0], sqlfunc.Rising})
		default:
			return c, false
		}
	}
	return c, n.Windows == algebra.Windows{} && !isImpure(n)
}

func refs(n *node, columns []id) (all []*expr) {
	for _, c := range columns {
		all = append(all, n.Ref(c))
	}
	return all
}

// below translates a choice among the rows of n into a choice among the rows of one input. ok is false if that is not
// possible.
func (c choice) below(n *node, input int, columns *algebra.Columns) (_ choice, ok bool) {
	switch {
	case isImpure(n), n.Between != nil, input > 0 && !n.Kind.Pairs():
		return c, false
	case n.Op == algebra.Filter, n.Op == algebra.Join:
		read := n.Exprs
		if n.Op == algebra.Join {
			read = slices.Concat(read, refs(n.In[input], n.Columns[input]))
		}
		if n.Kind == algebra.Left && input == 0 {
			c.extensions = append(slices.Clip(c.extensions), extension{n.In[1], read})
		} else {
			c.tested = slices.Concat(c.tested, read)
		}
		return c, true
	case n.Op != algebra.Project:
		return c, false
	}
	in := inliner{limit: columns.Limit, project: n}
	c.groups = in.all(c.groups)
	c.tested = in.all(c.tested)
	c.order = in.preferences(c.order)
	c.extremes = in.preferences(c.extremes)
	c.extensions = slices.Clone(c.extensions)
	for i, e := range c.extensions {
		c.extensions[i].by = in.all(e.by)
	}
	return c, !in.failed
}

// inliner applies inline to several expressions.
type inliner struct {
	limit   *scalar.Limit
	project *node
	failed  bool
}

func (in *inliner) one(e *expr) *expr {
	inlined := inline(in.limit, in.project, e)
	in.failed = in.failed || inlined == nil
	return inlined
}

func (in *inliner) all(list []*expr) (inlined []*expr) {
	for _, e := range list {
		inlined = append(inlined, in.one(e))
	}
	return inlined
}

func (in *inliner) preferences(list []preference) (inlined []preference) {
	for _, p := range list {
		inlined = append(inlined, preference{in.one(p.value), p.merit})
	}
	return inlined
}
