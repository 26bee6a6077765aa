package continuity

import (
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// An operator after an interval join waits for as long as the join can deliver rows, so that wait follows the interval.

// waits describes the operators up to a node that hold results back until the watermark has passed a time.
type waits struct {
	closes    string // has closesOf each
	hasTimers bool   // there is any, or an outer join
}

func closesOf(op rel.Operator) (closes *time.Duration) {
	switch op := op.(type) {
	case *rel.Aggregate:
		closes = op.Closes
	case *rel.TopN:
		closes = op.Closes
	case *rel.Over:
		closes = op.Closes
	default:
	}
	return closes
}

func (v *version) waitsBefore(op rel.Operator) (w waits) {
	for _, in := range op.Base().Inputs {
		w.closes += v.waits[in.From].closes
		w.hasTimers = w.hasTimers || v.waits[in.From].hasTimers
	}
	return w
}

func (v *version) noteWaits(op rel.Operator) {
	w := v.waitsBefore(op)
	if closes := closesOf(op); closes != nil {
		w = waits{w.closes + closes.String(), true}
	} else if j, ok := op.(*rel.Join); ok && j.Interval() && j.Outer != [2]bool{} {
		w.hasTimers = true
	}
	v.waits[op] = w
}

// delay returns plan.Layout.Delay. ok is false if the operator would miss results. After a shorter wait, those that are
// overdue upstream would be late. And the rows in a join have event times that follow from the waits before it.
func (c *comparison) delay(was, is rel.Operator) (delay time.Duration, ok bool) {
	before := c.is.waitsBefore(is)
	if j, isJoin := is.(*rel.Join); isJoin && j.Interval() {
		return 0, before.closes == c.was.waitsBefore(was).closes
	}
	if closesOf(is) != nil {
		delay = *closesOf(is) - *closesOf(was)
	}
	return delay, delay >= 0 || !before.hasTimers
}
