package planner

import (
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// expandOrdinality computes an Unnest whose positions are read. It makes a row for each position, and then takes the
// element from the list. A query that is computed once numbers the elements as it goes, and needs no such rule.
func expandOrdinality(root *node, columns *algebra.Columns) *node {
	if columns.Once {
		return root
	}
	return root.Rewrite(func(n *node) *node {
		if n.Op != algebra.Unnest || len(n.Into) == 1 {
			return n
		}
		var b scalar.Builder
		list := columns.New("list", n.Exprs[0].Type.Type)
		length := sqlfunc.If(sqlfunc.NotNull(list.Ref()), b.Call(scalar.Source{}, scalar.Builtin("len"), list.Ref()), algebra.Int(0))
		positions := &node{
			Op: algebra.Unnest, In: []*node{{Op: algebra.Project, In: n.In, Exprs: n.Exprs, Into: []algebra.Column{list}}},
			Exprs: []*expr{sqlfunc.Series(algebra.Int(1), length)}, Into: n.Into[1:], Settings: algebra.Settings{Distinct: true},
			Early: n.Early,
		}
		index := b.Call(scalar.Source{}, scalar.Operator("-", 2), n.Into[1].Ref(), algebra.Int(1))
		element := b.Member(scalar.Source{}, list.Ref(), index, false)
		return &node{Op: algebra.Project, In: []*node{positions}, Exprs: []*expr{element}, Into: n.Into[:1]}
	})
}
