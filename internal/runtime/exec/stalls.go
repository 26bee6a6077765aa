package exec

import (
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
)

// EventTimes describes the event times of the last commit, with the partitions that are idle now and the causes of
// stalls. isFailing says that no batch can commit. It does no I/O.
func (x *Executor) EventTimes(isPaused, isFailing bool) *watermark.Overview {
	if !x.program.Timed {
		return new(watermark.Overview)
	}
	v, head := x.planner.view()
	v.Sources = x.planner.observeSources()
	now := x.cfg.Now()
	x.line.step(timing.Inspected{Now: now, View: &v})
	p := ask(x.line, func(m *timing.Machine) watermark.Progress { return m.Progress(&v, now) })
	p.IsPaused = isPaused
	for i, s := range x.plan.Sources {
		if s.Time != nil && (isFailing || x.IsPausedForLookup(s.ID)) {
			p.Blocked = append(p.Blocked, i)
		}
	}
	return p.Overview(head.Waits(x.program))
}
