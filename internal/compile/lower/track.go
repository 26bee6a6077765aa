package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// splitTest returns a condition of an algebra.Track as rel.Track takes it, and its arguments on each side.
func splitTest(n *algebra.Node, sides int, condition *scalar.Expr) (test *scalar.Expr, args [2][]*scalar.Expr) {
	if n.ByTimer {
		test, args[0] = sqlfunc.SplitArguments(condition)
		return test, args
	}
	test = new(*condition)
	test.Args = slices.Clone(test.Args)
	for side := range sides {
		args[side] = []*scalar.Expr{test.Args[side]}
		test.Args[side] = sqlfunc.ForecastArgument(side, test.Args[side].Type.Type)
	}
	return test, args
}

// track classifies an algebra.Track. The position of an operand says which side it reads, as both can have the same
// labels.
func (k *classifier) track(n *algebra.Node) *class {
	var in []*class
	for _, input := range n.In {
		in = append(in, k.classify(input))
	}
	own := k.labelled.Node(n)
	c := k.class(own, in, k.text(own.Exprs...))
	c.node.Into = nil
	for i, column := range n.Into {
		column.ID = k.define(c, column, rel.OutcomeName, definition{}, i)
		c.node.Into = append(c.node.Into, column)
		_, args := splitTest(own, len(in), own.Exprs[i])
		for side, input := range in {
			input.need(algebra.ColumnsOf(args[side]...)...)
		}
	}
	return c
}

func (o *building) track() rel.Operator {
	t := &rel.Track{Shuffle: rel.Shuffle{Exchange: o.exchange(nil)}, ByTimer: o.n.ByTimer, Required: o.n.Required}
	t.KeepsCodes = o.n.KeepsCodes
	carried := o.carried(o.c)
	t.Key = []types.Field{{Name: "#part", Type: types.Bytes}}
	o.carry(&t.Shuffle, carried)
	var args [2][][]*scalar.Expr
	for i, condition := range o.n.Exprs {
		test, own := splitTest(o.n, len(o.c.in), condition)
		t.Tests = append(t.Tests, test)
		args[0] = append(args[0], own[0])
		args[1] = append(args[1], own[1])
		t.Results = append(t.Results, o.result(o.n.Into[i].ID, o.field(o.n.Into[i].ID)))
	}
	for side := range o.c.in {
		o.send(&t.Exchange, side, func(p *path, in *rel.Input) {
			in.Args = make([][]*scalar.Expr, len(t.Tests))
			for i, own := range args[side] {
				for _, e := range own {
					in.Args[i] = append(in.Args[i], o.expr(p, e))
				}
			}
			if side == 0 {
				in.Fields = o.sent(p, 0, carried)
			}
		})
	}
	return t
}
