package scalar

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// refuseMargins implements Expr.RefusesMargins.
func (k *callKernel) refuseMargins() {
	run := k.run
	k.run = func(k *callKernel, m *machine, args []*vec.Column, sel []int32, out *vec.Column) {
		run(k, m, args, sel, out)
		if out.Type.Kind == vec.Time && len(out.Era) == 0 {
			return
		}
		for _, r := range sel {
			if hasTimeInMargin(out.Value(int(r))) {
				k.fail(r, value.ErrTimeRange)
			}
		}
	}
}

func hasTimeInMargin(v value.Value) bool {
	if v.Kind() == value.List {
		return slices.ContainsFunc(v.List(), hasTimeInMargin)
	}
	return v.Kind() == value.Time && value.InMargin(v.Instant())
}
