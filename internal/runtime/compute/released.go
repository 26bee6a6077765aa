package compute

import "github.com/tridentd/tridentd/internal/plan"

// Released estimates how many of the rows that a batch has stored are released by the watermark that it leaves. The
// next batch emits those, whatever its own input is.
func (p *Program) Released(res *Result) (rows int64) {
	c := res.Carry
	for _, st := range p.Windowed {
		if set := res.SetOf(st.Schema.Name); set != nil && st.Clock == plan.ClockEvent {
			rows += int64(float64(set.Writes) * c.closingShare(st))
		}
	}
	for st := range p.WithTimers(c.Wakes) {
		wake, _ := c.Wakes.Of(st.Schema.Name)
		if st.Clock == plan.ClockEvent && wake <= c.Times.Least(st.TimeSources) {
			return max(rows, res.Counts.Read) // an operator can hold any number of rows in one write
		}
	}
	return rows
}

// closingShare returns the fraction of a state's open windows that its watermark has reached, and that will be emitted.
func (c Carry) closingShare(st *plan.State) float64 {
	mark := c.Times.Least(st.TimeSources)
	if end := c.FirstEnd(st); end == Never || end > mark {
		return 0
	}
	var open, closing float64
	for start, closed := range c.windows[st.Schema.Name].closedAt { // order: counts
		if closed != 0 {
			continue
		}
		open++
		if endOf(st.Schema.Window, st.Schema.Name, start) <= mark {
			closing++
		}
	}
	return closing / open
}
