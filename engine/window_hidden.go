package engine

import (
	"github.com/tridentd/tridentd/internal/op/sliding"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// HideOpenWindows makes the aggregates of sliding windows or sessions faster, at the price of showing a window only once
// it has closed. A value then costs the same however many sliding windows hold it. Use it if only [Closed] and queries of
// closed windows read the state. It has no advantage with fewer than about eight windows for each value.
//
// It excludes [Updates], [FromState], a time zone, your own aggregates and agg.Collect. Sliding windows also exclude the
// other aggregates that depend on the order of the values, such as agg.First. If you add or remove the option later,
// the state must be rebuilt.
func HideOpenWindows() WindowOption {
	return func(w *windowSettings) { w.hidesOpen = true }
}

// checkHidden reports an aggregate that cannot hide its open windows, and then shows them. w may be nil.
func (p *Pipeline) checkHidden(name string, w *plan.Windows, values []state.Column) (hidesOpen bool) {
	if w == nil || !w.HidesOpen {
		return false
	}
	why := w.WhyNotHidden(values)
	if why != "" {
		p.errorf("state %s: HideOpenWindows: %s; remove the option", name, why)
	}
	return why == ""
}

// checkShown reports a reader of the updates of a state that hides its open windows.
func (s *stateRows) checkShown(reader string) {
	if s.exchange != nil && s.exchange.Rows().HidesOpen {
		s.p.errorf("%s: state %s has HideOpenWindows, so it has no updates; use Closed, or remove the option", reader, s.name)
	}
}

// addSlides adds the exchange that holds the open sliding windows of an aggregate. That of the aggregate must follow.
func (g *group) addSlides(results *plan.State) {
	p := g.in.p
	e := sliding.NewExchange(results, len(p.exchanges)+1)
	p.exchanges = append(p.exchanges, e)
	if g.windows.ByEventTime() {
		p.timed[e.OwnState()] = g.in.sources
	}
	p.define(g.in.trail, e.OwnState().Schema.Name, "group", "aggregate")
}

// addToSpan is addToWindows for a state that hides its open windows. One group stands for all windows of the value.
func (c *combine) addToSpan(rc *rec) {
	at := rc.time
	if c.g.windows.time.ByBatch {
		at = rc.tc.Batch.Time.UnixNano()
	}
	all := c.slides.Of(at)
	if at < int64(c.mark) && rc.canBeLate() {
		if firstOpen := c.slides.FirstOpen(int64(c.mark)); all.From < firstOpen {
			c.tooLate(rc, c.slides.Start(min(all.To, firstOpen)-1))
			return
		}
	}
	c.put(rc, all.Pack())
	c.endValue(rc)
}
