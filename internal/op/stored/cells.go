package stored

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/window"
)

// This file describes the cells of an aggregate that does not retract.

// ZeroCells returns the cells of a group that no row has reached.
func ZeroCells(values []rel.Value) []byte {
	var cells []byte
	for _, v := range values {
		a := accum.NewGrouped(v.Call(), v.Arg, v.By)
		a.Grow(1)
		cells = a.Append(cells, 0)
	}
	return cells
}

// CombinedGap returns the gap of an aggregate's sessions if a task may combine their rows, and 0 otherwise. Combining
// changes the order of merges. That shows in which of two equal extremes is kept, such as 1.0 and 1.00.
func CombinedGap(a *rel.Aggregate) int64 {
	if !a.Exact() || a.CountsDistinct() || a.Windows.Shape.Kind() != window.OfSession {
		return 0
	}
	return a.Windows.Shape.Size()
}

// Regroups reports whether an aggregate's cells stay the same however a task's rows are divided into deltas.
func Regroups(a *rel.Aggregate) bool {
	return !slices.ContainsFunc(a.Values, func(v rel.Value) bool { return !v.Call().Exact(v.Arg) && !v.Call().MergesInOrder })
}

// EqualsDiffer reports whether an aggregate takes values that can be equal without being the same, as 1.0 and 1.00 are.
func EqualsDiffer(a *rel.Aggregate) bool {
	return slices.ContainsFunc(a.Values, func(v rel.Value) bool {
		return v.Arg == vec.Decimal || v.Arg == vec.Float || v.Arg == vec.Any || v.Arg == vec.List
	})
}
