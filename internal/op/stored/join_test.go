package stored

import (
	"testing"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

func TestOnlyComparisonsOfKnownTypesNeverFail(t *testing.T) {
	node := func(op scalar.Op, kind vec.Kind, args ...*scalar.Expr) *scalar.Expr {
		e := &scalar.Expr{Op: op, Args: args}
		e.Type.Kind = kind
		return e
	}
	number := node(scalar.Column, vec.Int)
	for name, c := range map[string]struct {
		operand *scalar.Expr
		want    bool
	}{
		"a typed column":    {number, true},
		"a constant":        {node(scalar.Constant, vec.Int), true},
		"an int as decimal": {node(scalar.Convert, vec.Decimal, number), true},
		"a converted list":  {node(scalar.Convert, vec.List, node(scalar.Column, vec.List)), false},
		"an untyped column": {node(scalar.Column, vec.Any), false},
		"a call":            {node(scalar.Apply, vec.Int, number), false},
		"an element":        {node(scalar.Member, vec.Int, node(scalar.Column, vec.List), number), false},
	} {
		condition := node(scalar.Not, vec.Bool, node(scalar.Compare, vec.Bool, number, c.operand))
		if got := cannotFail(condition, func(scalar.ColumnID) bool { return false }); got != c.want {
			t.Errorf("a comparison with %s: %v, want %v", name, got, c.want)
		}
	}
}
