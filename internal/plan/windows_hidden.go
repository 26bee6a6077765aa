package plan

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/window"
)

// minSlide keeps the numbers that package sliding gives to windows well within 48 bits.
const minSlide = int64(time.Millisecond)

// SlidesRegularly reports whether windows slide, and can be numbered by their starts. w may be nil.
func SlidesRegularly(w *state.Window) bool { return w != nil && w.Slide >= minSlide && w.Zone == "" }

// WhyNotHidden says why an aggregate of append-only rows with the given values cannot have State.HidesOpen. It returns ""
// if it can.
func (w *Windows) WhyNotHidden(values []state.Column) string {
	if months, _ := w.Shape.Months(); months > 0 {
		return "it is not available for windows of months"
	}
	areSessions := w.Shape.Kind() == window.OfSession
	if !areSessions && !SlidesRegularly(w.Fixed()) {
		return "it needs sessions, or sliding windows without a zone that are at least a millisecond apart"
	}
	if slices.ContainsFunc(values, func(c state.Column) bool { return aggfunc.OfColumn(c) == nil }) {
		return "it needs built-in aggregates"
	}
	for _, c := range values {
		if f := aggfunc.OfColumn(c); f.LongList || !areSessions && f.Order.Selects() {
			return c.Name + " depends on the order of the rows"
		}
	}
	return ""
}
