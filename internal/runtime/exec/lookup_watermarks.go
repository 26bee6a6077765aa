package exec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// A window closes in the batch after the one that has raised the watermark, whatever that batch reads. It is then too
// late to pause the stream. So while a looked-up view has a failing row, no batch may raise a watermark so far that a
// window before the lookup closes, or a timer there fires. The stream is paused instead, and so does not become idle.

// timedBefore returns the states before a guarded lookup whose clock is the watermark of one of its streams.
func timedBefore(p *plan.Plan, lookup int) (timed []*plan.State) {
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

// runningBeforeWindows returns the streams that are not paused, and that reach a lookup through a window or a timer.
func (p *planner) runningBeforeWindows() (streams []string) {
	for _, name := range p.guards.streams {
		feeds := func(l guardedLookup) bool { return len(l.timed) > 0 && slices.Contains(l.Streams, name) }
		if slices.ContainsFunc(p.guards.all, feeds) && !p.holds.now().WaitsForLookup(name) {
			streams = append(streams, name)
		}
	}
	return streams
}

// checkWatermarks fails a batch that would make the next one look up a view with a failing row. It leaves the batch
// alone if no stream can be paused to prevent that, because the lookup may still find all its rows.
func (x *Executor) checkWatermarks(f *flight, before, after *compute.Carry) error {
	if f.fixed || !x.cfg.Delivery.Deliver {
		return nil
	}
	becomesDue := func(st *plan.State) bool {
		mark := after.Times.Least(st.TimeSources)
		wake, known := after.Wakes.Of(st.Schema.Name)
		return mark > before.Times.Least(st.TimeSources) && (after.FirstEnd(st) <= mark || known && wake <= mark)
	}
	for _, l := range x.planner.guards.all {
		failed := l.failure(after, true)
		if failed == nil || !slices.ContainsFunc(l.timed, becomesDue) {
			continue
		}
		f.mustWait = intersection(f.trial.Streams, l.Streams)
		if len(f.mustWait) > 0 || len(f.job.Drain) > 0 { // a pause does not keep a drain from closing the window
			return l.errorFor(failed)
		}
	}
	return nil
}
