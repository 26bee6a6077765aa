package timing

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// A window closes in the batch after the one that has raised the watermark, whatever that batch reads. It is then too
// late to pause the stream. So while a looked-up view has a failing row, no batch may raise a watermark so far that a
// window before the lookup closes, or a timer there fires. The stream is paused instead, and so does not become idle.

// TimedBefore returns the states before a guarded lookup whose clock is the watermark of one of its streams.
func TimedBefore(p *plan.Plan, lookup int) (timed []*plan.State) {
	isStream := func(source int) bool {
		return slices.Contains(p.Exchanges[lookup].Guard().Streams, p.Sources[source].ID)
	}
	before := map[int]bool{lookup: true}
	for i, e := range slices.Backward(p.Exchanges[:lookup+1]) {
		if !before[i] {
			continue
		}
		if e.Upstream != nil {
			for _, earlier := range e.Upstream.Exchanges {
				before[earlier] = true
			}
		}
		if st := e.OwnState(); st != nil && st.Clock == plan.ClockEvent && slices.ContainsFunc(st.TimeSources, isStream) {
			timed = append(timed, st)
		}
	}
	return timed
}

// MakesDue reports whether a batch raises a watermark so far that the next one closes a window or fires a timer in one
// of the states. before and after are the times around the batch, and waits is what it leaves.
func MakesDue(states []*plan.State, before, after *watermark.Times, waits Waits) bool {
	return slices.ContainsFunc(states, func(st *plan.State) bool {
		return after.Clock(st) > before.Clock(st) && waits.isReached(st, after)
	})
}
