package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// drainBounds ends the drain of a plan with plan.State.UserTimers. Such a drain cannot wait until nothing is open
// or due: each advance of a clock may fire a timer that sets the next one, or whose result opens the next window.
//
// The states therefore take turns in the order of the plan, and each raises the watermarks once. That releases all that
// was waiting when the drain began, and the consequences downstream. A nil *drainBounds restricts nothing.
type drainBounds struct {
	plan  *plan.Plan
	began time.Time
	until map[drainTurn]int64 // the watermark that each state needed when its turn came
}

// drainTurn identifies a turn. The state of a plan.Buffering operator has two, and the first is for its input.
type drainTurn struct {
	state *plan.State
	kind  string
}

// newDrainBounds returns nil if the plan's drain ends without bounds.
func newDrainBounds(p *plan.Plan, now time.Time) *drainBounds {
	for _, e := range p.Exchanges {
		if st := e.OwnState(); st != nil && st.UserTimers {
			return &drainBounds{plan: p, began: now, until: map[drainTurn]int64{}}
		}
	}
	return nil
}

// batchTime returns the batch time up to which the drain waits for due timers.
func (d *drainBounds) batchTime(now time.Time) time.Time {
	if d == nil {
		return now
	}
	return d.began
}

// next returns the open states for which the watermarks are to be raised now.
func (d *drainBounds) next(open []compute.OpenState, committed *watermark.Times) []compute.OpenState {
	if d == nil {
		return open
	}
	for _, e := range d.plan.Exchanges {
		for _, o := range open {
			if o.Clock != plan.ClockEvent || !slices.Contains(compute.StatesOf(e), o.State) {
				continue
			}
			turn := drainTurn{o.State, o.Kind}
			if _, known := d.until[turn]; !known {
				d.until[turn] = o.Until
			}
			o.Until = d.until[turn]
			if o.Until > committed.Least(o.TimeSources) {
				return []compute.OpenState{o}
			}
		}
	}
	return nil
}
