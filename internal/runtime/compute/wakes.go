package compute

import (
	"context"
	"iter"
	"maps"

	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Wakes holds the timer hints: by operator state, a time before which no timer is set. It leaves out the operators that
// have no timer, so that they cost a batch nothing. It is nil while no hint is known, and is never modified.
//
// A hint that is unknown or too early costs a scan of the timers. One that is too late would lose a timer
// (AssertWakes).
type Wakes map[string]int64

// Of returns the hint of an operator's state.
func (w Wakes) Of(name string) (wake int64, known bool) {
	if w == nil {
		return 0, false
	}
	if wake, listed := w[name]; listed {
		return wake, true
	}
	return Never, true
}

// WithTimers yields the states of the operators that may have a timer, in no particular order.
func (p *Program) WithTimers(w Wakes) iter.Seq[*plan.State] {
	return func(yield func(*plan.State) bool) {
		if w == nil {
			for _, st := range p.Operators {
				if !yield(st) {
					return
				}
			}
		}
		for name := range w { // order: see above
			if !yield(p.plan.Exchanges[p.exchangeOf[name]].OwnState()) {
				return
			}
		}
	}
}

// WakeEditor derives new hints from others, which it copies at the first change.
type WakeEditor struct {
	Wakes
	copied bool
}

// EditWakes returns an editor that starts with the given hints. If they are unknown, every operator starts with the
// earliest possible time.
func (p *Program) EditWakes(from Wakes) WakeEditor {
	if from != nil {
		return WakeEditor{Wakes: from}
	}
	earliest := make(Wakes, len(p.Operators))
	for _, st := range p.Operators {
		earliest[st.Schema.Name] = txstate.NoTime
	}
	return WakeEditor{Wakes: earliest}
}

// Set replaces the hint of an operator's state.
func (e *WakeEditor) Set(name string, wake int64) {
	if was, _ := e.Of(name); was == wake {
		return
	}
	if !e.copied {
		e.Wakes, e.copied = maps.Clone(e.Wakes), true
	}
	if wake == Never {
		delete(e.Wakes, name)
	} else {
		e.Wakes[name] = wake
	}
}

// lower makes the hint of an operator's state no later than wake.
func (e *WakeEditor) lower(name string, wake int64) {
	was, _ := e.Of(name)
	e.Set(name, min(was, wake))
}

// Finished returns the hints. If they have changed, it copies them to a map of the right size, because a map never
// shrinks and the cost of iterating over it depends on its largest size.
func (e *WakeEditor) Finished() Wakes {
	if !e.copied {
		return e.Wakes
	}
	fitted := make(Wakes, len(e.Wakes))
	maps.Copy(fitted, e.Wakes)
	return fitted
}

// AssertWakes checks the hints of the last committed batch against the stored timers.
func (p *Program) AssertWakes(ctx context.Context, db Store, c Carry) {
	for _, st := range p.Operators {
		name := st.Schema.Name
		if c.Suspended.States().Has(name) {
			continue
		}
		hint, known := c.Wakes.Of(name)
		first, err := FirstTimer(ctx, db, name)
		invariant.Check(!known || err != nil || hint <= first, "state %s has a timer at %d, before its hint %d", name, first, hint)
	}
}
