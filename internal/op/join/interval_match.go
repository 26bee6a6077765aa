package join

import (
	"math"
	"time"

	"github.com/tridentd/tridentd/internal/op/opstate"
)

// Bounds is a closed interval of differences in event time, in nanoseconds. Either end may be negative. Lower is at
// most Upper, and above math.MinInt64.
type Bounds struct{ Lower, Upper int64 }

// reach returns the closed interval of times at which the other side's rows match a row. For each side, both ends grow
// with t.
func (o *Interval) reach(side int, t int64) (from, to int64) {
	switch {
	case o.Window != nil:
		if w := &o.latest; !o.hasLatest || t < w.start || t > w.end {
			w.start, o.hasLatest = o.Window.Start(t), true
			w.end = o.Window.End(w.start)
			if w.end < math.MaxInt64 {
				w.end--
			}
		}
		return o.latest.start, o.latest.end
	case o.Between == nil:
		return shift(t, -o.Within), shift(t, o.Within)
	case side == 0:
		return shift(t, o.Between.Lower), shift(t, o.Between.Upper)
	}
	return shift(t, -o.Between.Upper), shift(t, -o.Between.Lower)
}

// deadline returns the time that the watermark must pass for a row to stop waiting. It is never before the row's own
// time, so that an unmatched row is not late downstream.
func (o *Interval) deadline(side int, t int64) int64 {
	_, to := o.reach(side, t)
	return max(t, to)
}

// clockChange is the most by which a change of the clocks lengthens a window in a time zone.
const clockChange = int64(3 * time.Hour)

// longestReach returns plan.State.Reach. An unmatched row has its deadline as its time, and depends on all that it could match.
func (o *Interval) longestReach() (longest int64) {
	switch {
	case o.Window != nil && o.Window.ZoneName() != "":
		return opstate.Plus(o.Window.Size(), clockChange)
	case o.Window != nil:
		return o.Window.Size() - 1
	}
	for side, alone := range o.Alone {
		deadline := o.deadline(side, 0)
		longest = max(longest, deadline)
		if from, _ := o.reach(side, 0); alone && from < 0 {
			longest = max(longest, opstate.Plus(deadline, -max(from, -math.MaxInt64)))
		}
	}
	return longest
}

// longestWait returns plan.State.Delay.
func (o *Interval) longestWait() int64 {
	if o.Window != nil {
		return o.longestReach()
	}
	return max(o.deadline(0, 0), o.deadline(1, 0))
}

// shift returns t + d, limited to the range of int64.
func shift(t, d int64) int64 {
	if d >= 0 {
		return opstate.Plus(t, d)
	}
	return max(t, math.MinInt64-d) + d
}

// span is a closed interval of times.
type span struct{ start, end int64 }
