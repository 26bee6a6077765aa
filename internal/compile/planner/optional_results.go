package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// WithOptionalResults returns a bound query in which only the given number of leading results can make a row fail. An
// expression that only the others need is null where it would fail, if canFail is true of it.
func WithOptionalResults(root *algebra.Node, required int, canFail func(*scalar.Expr) bool) *algebra.Node {
	o := optionalResults{needed: pruner{}, read: pruner{}, canFail: canFail}
	narrow := root.On(root.In[0])
	narrow.Columns = [][]id{root.Columns[0][:required], root.Columns[1][:required]}
	o.needed.prune(narrow)
	o.read.prune(root.On(root.In[0]))
	return root.On(slices.Concat([]*node{o.rewrite(root.In[0], false)}, root.In[1:])...)
}

type optionalResults struct {
	needed  pruner // the columns that the required results depend on
	read    pruner // the columns that any result depends on
	canFail func(*expr) bool
}

func (o optionalResults) isOptional(c id) bool { return o.read[c] && !o.needed[c] }

// areOptional reports whether some of the columns are read, and only for optional results.
func (o optionalResults) areOptional(columns []algebra.Column) bool {
	ids := algebra.IDs(columns)
	return slices.ContainsFunc(ids, o.isOptional) && !slices.ContainsFunc(ids, func(c id) bool { return o.needed[c] })
}

// rewrite guards the optional expressions of a subtree. whole says that no required result depends on its rows.
func (o optionalResults) rewrite(n *node, whole bool) *node {
	if n.Op == algebra.View && whole { // it is maintained anyway, and its operators are to be shared
		o.needed.prune(n)
		whole = false
	}
	whole = whole || n.Total && o.areOptional(n.Into)
	joinsOptional := n.Op == algebra.Join && n.Kind == algebra.Left && o.areOptional(n.In[1].Output())
	n = n.On(slices.Clone(n.In)...)
	for i, in := range n.In {
		n.In[i] = o.rewrite(in, whole || joinsOptional && i == 1)
	}
	n.Exprs = slices.Clone(n.Exprs)
	for i, e := range n.Exprs {
		optional := whole || joinsOptional
		if n.Op == algebra.Project || n.Op == algebra.Table {
			optional = o.isOptional(n.Into[i].ID)
		}
		if optional {
			n.Exprs[i] = o.guarded(e)
		}
	}
	n.Calls = slices.Clone(n.Calls)
	for i, call := range n.Calls {
		if !o.isOptional(n.Into[i].ID) {
			continue
		}
		n.Calls[i].Args = nil
		for _, e := range call.Args {
			n.Calls[i].Args = append(n.Calls[i].Args, o.guarded(e))
		}
	}
	return n
}

// guarded returns an expression that does not fail, and that expects nulls in the optional columns.
func (o optionalResults) guarded(e *expr) *expr {
	return sqlfunc.Substitute(o.tried(e), func(column *expr) *expr {
		column.Type.Nullable = column.Type.Nullable || o.isOptional(column.Column)
		return column
	})
}

// tried applies sqlfunc.Try where it is needed. It leaves comparisons outside, so that joins still find their keys.
func (o optionalResults) tried(e *expr) *expr {
	switch {
	case !o.canFail(e):
		return e
	case e.Op == scalar.And, e.Op == scalar.Compare && !sqlfunc.ReadsClock(e):
		outer := *e
		outer.Args = []*expr{o.tried(e.Args[0]), o.tried(e.Args[1])}
		return &outer
	}
	return sqlfunc.Try(e)
}
