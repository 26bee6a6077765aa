package scalar

import (
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Argument is the value of a Parameter in one run of a query.
type Argument struct {
	Value value.Value
	// Failure, if set, is the error with which each row fails that evaluates the parameter. Value is then null.
	Failure error

	set *inSet // built when an In first needs it
}

// asSet returns the elements of a list, for an operand of kind x.
func (a *Argument) asSet(x vec.Kind) inSet {
	if a.set == nil {
		a.set = new(inSet)
		a.set.prepare(x, a.Value)
	}
	return *a.set
}

// NewParameter returns the node for Context.Parameters[n].
func NewParameter(s Source, n int, t types.Type) *Expr {
	return &Expr{Op: Parameter, Type: t, N: n, Source: s}
}

// parameterKernel is a constant that may differ from one evaluation to the next.
type parameterKernel struct {
	n        int
	constant constKernel
}

func (k *parameterKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	a := &m.ctx.Parameters[k.n]
	if a.Failure != nil {
		for _, r := range sel {
			m.failWith(r, pgerror.CodeOf(a.Failure), nil, a.Failure.Error)
		}
	}
	k.constant.v = a.Value
	k.constant.col.Reset(k.constant.t, 0)
	return k.constant.eval(m, sel, out)
}
