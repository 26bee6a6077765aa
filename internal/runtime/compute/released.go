package compute

import "github.com/tridentd/tridentd/internal/plan"

// Release estimates how many of the rows that a batch has stored are released by the watermark that it leaves. The next
// batch emits those, whatever its own input is.
type Release struct {
	Rows int64
	// Indivisible is the part of Rows that belongs to one window. Smaller batches would release it at once too.
	Indivisible int64
}

// Released returns what the watermark of a batch releases.
func (p *Program) Released(res *Result) (r Release) {
	c := res.Carry
	for _, st := range p.Windowed {
		set := res.SetOf(st.Schema.Name)
		if set == nil || st.Clock != plan.ClockEvent {
			continue
		}
		if closing, open := c.closingWindows(st); closing > 0 {
			r.Rows += int64(set.Writes) * closing / open
			r.Indivisible = max(r.Indivisible, int64(set.Writes)/open)
		}
	}
	for st := range p.WithTimers(c.Wakes) {
		wake, _ := c.Wakes.Of(st.Schema.Name)
		if st.Clock == plan.ClockEvent && wake <= c.Times.Least(st.TimeSources) {
			r.Rows = max(r.Rows, res.Counts.Read) // an operator can hold any number of rows in one write
			break
		}
	}
	return r
}

// closingWindows counts a state's open windows, and those among them that its watermark has reached. Both are zero if
// none will be emitted.
func (c Carry) closingWindows(st *plan.State) (closing, open int64) {
	mark := c.Times.Least(st.TimeSources)
	if end := c.FirstEnd(st); end == Never || end > mark {
		return 0, 0
	}
	for start, closed := range c.windows[st.Schema.Name].closedAt { // order: counts
		if closed != 0 {
			continue
		}
		open++
		if endOf(st.Schema.Window, st.Schema.Name, start) <= mark {
			closing++
		}
	}
	return closing, open
}
