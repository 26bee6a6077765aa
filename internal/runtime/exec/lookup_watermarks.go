package exec

import (
	"slices"

	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/timing"
)

// This file pauses a stream before its watermark leads to a lookup of a failing row: see timing.TimedBefore.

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
	for _, l := range x.planner.guards.all {
		failed := l.failure(after, true)
		if failed == nil || !timing.MakesDue(l.timed, before.Times, after.Times, x.waitsOf(*after)) {
			continue
		}
		f.mustWait = intersection(f.trial.Streams, l.Streams)
		if len(f.mustWait) > 0 || len(f.job.Drain) > 0 { // a pause does not keep a drain from closing the window
			return l.errorFor(failed)
		}
	}
	return nil
}
