package rel

import (
	"slices"
	"time"
)

// Closes returns how long after a time in its rows an operator releases their results, or nil if it has no such wait.
func Closes(n Node) *time.Duration {
	switch op := n.(type) {
	case *Aggregate:
		return op.Closes
	case *TopN:
		return op.Closes
	case *Over:
		return op.Closes
	default:
		return nil
	}
}

// FollowsWindows reports whether an operator takes the updates of windows, and forgets each key when its window closes.
func (d *Deriver) FollowsWindows(op Operator) bool {
	t, ranks := op.(*TopN)
	return d.Retracted(op) && (Closes(op) != nil || ranks && t.Ends != nil)
}

// PassesThrough reports whether an interval join never stores a row of one side. Such a row matches no later one, and
// the join's watermark has already passed it when it arrives.
func (d *Deriver) PassesThrough(j *Join, side int) bool {
	if !j.Interval() || j.Between == nil || len(j.Inputs) != 2 {
		return false
	}
	own, other := j.Inputs[0], j.Inputs[1]
	if own.Side != side {
		own, other = other, own
	}
	matchesLater := side == 0 && j.Between[1] > 0 || side == 1 && j.Between[0] < 0
	mayLag := func(source string) bool { return !slices.Contains(d.Of(own.From).Sources, source) }
	return !matchesLater && !slices.ContainsFunc(d.Of(other.From).Sources, mayLag) && d.followsWatermark(own.From)
}

// followsWatermark reports whether a node emits each row only when the watermark has passed its event time.
func (d *Deriver) followsWatermark(n Node) bool {
	switch n := n.(type) {
	case RowStep:
		return d.followsWatermark(n.Own().From)
	case *Join:
		return d.PassesThrough(n, 0) || d.PassesThrough(n, 1)
	default:
		return Closes(n) != nil
	}
}
