package accum

import (
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// These accumulators ignore their rows. Their cell is that of a minimum of no values, which is null.

type nullAcc struct{ textExtremeAcc }

func (*nullAcc) Add(_, _ *vec.Column, _, _ []int32) (int32, error) { return 0, nil }

type null struct{ Retracting }

func newNull(aggfunc.Call) Retracting {
	return null{leastFirst(aggfunc.Call{Func: aggfunc.Min, Type: vec.String.String(), Args: 1})}
}

func (null) Add(_, _ value.Value, _ bool) error { return nil }
