package compute

import (
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// Waits lists the states that hold results back for a higher watermark, in the order of the plan. Unlike OpenStates it
// reads nothing, so it goes by the timer hints.
func (c Carry) Waits(p *Program) (all []watermark.Wait) {
	for _, e := range p.plan.Exchanges {
		st := e.OwnState()
		if st == nil || st.Clock != plan.ClockEvent || len(st.TimeSources) == 0 {
			continue
		}
		until := c.FirstEnd(st)
		if e.Process() != nil && len(WaitingIn(e.NewOperator())) > 0 {
			if wake, known := c.Wakes.Of(st.Schema.Name); known {
				until = min(until, wake)
			}
		}
		if until != Never && until > c.Times.Least(st.TimeSources) {
			all = append(all, watermark.Wait{Name: e.Rows().Schema.Name, Sources: st.TimeSources, Until: until, State: st})
		}
	}
	return all
}
