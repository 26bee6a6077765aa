package continuity

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
)

// An operator after an interval join waits for as long as the join can deliver rows, so that wait follows the interval.

// waits describes the operators up to a node that hold results back until the watermark has passed a time.
type waits struct {
	closes    []time.Duration // has rel.Closes of each
	stored    []time.Duration // those of closes before the inputs whose rows the next operator may store
	hasTimers bool            // there is any, or an outer join
}

func (v *version) waitsBefore(op rel.Operator) (w waits) {
	for _, in := range op.Base().Inputs {
		w.closes = append(w.closes, v.waits[in.From].closes...)
		if j, isJoin := op.(*rel.Join); !isJoin || !v.deriver.PassesThrough(j, in.Side) {
			w.stored = append(w.stored, v.waits[in.From].closes...)
		}
		w.hasTimers = w.hasTimers || v.waits[in.From].hasTimers
	}
	return w
}

func (v *version) noteWaits(op rel.Operator) {
	w := v.waitsBefore(op)
	if closes := rel.Closes(op); closes != nil {
		w = waits{closes: append(w.closes, *closes), hasTimers: true}
	} else if j, ok := op.(*rel.Join); ok && j.Interval() && j.Outer != [2]bool{} {
		w.hasTimers = true
	}
	v.waits[op] = w
}

// delay returns plan.Layout.Delay. ok is false if the operator would miss results. After a shorter wait, those that are
// overdue upstream would be late. And the rows that a join stores have event times that follow from the waits before it.
func (c *comparison) delay(was, is rel.Operator) (delay time.Duration, ok bool) {
	before := c.is.waitsBefore(is)
	if j, isJoin := is.(*rel.Join); isJoin && j.Interval() {
		earlier := c.was.waitsBefore(was)
		isLonger := slices.EqualFunc(earlier.closes, before.closes, func(a, b time.Duration) bool { return a <= b })
		return 0, slices.Equal(earlier.closes, before.closes) || isLonger && slices.Equal(earlier.stored, before.stored)
	}
	if rel.Closes(is) != nil {
		delay = *rel.Closes(is) - *rel.Closes(was)
	}
	return delay, delay >= 0 || !before.hasTimers
}
