package scalar

import (
	"errors"

	"github.com/tridentd/tridentd/internal/base/usercode"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// The values of Expr.N for a Try. With zero, it catches both limits on memory.
const (
	// Consistent is for a Try that must agree with other Trys of the same operand. It does not catch a failure that is
	// due to MaxTotalMemory, because that depends on what was evaluated before.
	Consistent = 1
	// OnValues does not catch MaxMemory either, which also counts the rest of the expression and the record's other
	// rows. A failure that it catches therefore recurs wherever the operand gets the same values.
	OnValues = 2
)

// tryKernel turns the failures of its operand into nulls. It keeps those that do not follow from the row, because the
// result must be repeatable.
type tryKernel struct {
	x    kernel
	mode int // Expr.N
}

func (k *tryKernel) catches(m *machine, e RowError) bool {
	if k.mode != 0 && errors.Is(e.Err, ErrTooLarge) {
		return k.mode == Consistent && !m.budget.overTotal[int(m.record(e.Row))]
	}
	return !errors.Is(e.Err, ErrLimit) && !usercode.IsTransient(e.Err)
}

func (k *tryKernel) eval(m *machine, sel []int32, out *vec.Column) *vec.Column {
	first := len(m.ctx.Errs)
	result := k.x.eval(m, sel, out)
	failures := m.ctx.Errs[first:]
	if len(failures) == 0 {
		return result
	}
	if result != out {
		out.Reset(result.Type, m.n)
		m.copyRows(out, result, sel)
	}
	m.ctx.Errs = m.ctx.Errs[:first]
	for _, e := range failures {
		out.SetNull(int(e.Row))
		if k.catches(m, e) {
			m.failed[e.Row] = false
		} else {
			m.ctx.Errs = append(m.ctx.Errs, e)
		}
	}
	return out
}
