package exec

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/align"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/timing"
)

// Package timing decides about idleness, held watermarks and clocks, and the end of a bounded run. This file gathers what
// it needs to know, and applies its decisions. The timeline holds the machine.

// view returns a snapshot of the run without its sources.
func (p *planner) view() (timing.View, compute.Head) {
	p.mu.Lock()
	defer p.mu.Unlock()
	head, pending, flying := p.line.snapshot()
	return timing.View{
		Txid: head.Txid, Clock: head.Clock, Times: head.Times, Waits: p.waitsOf(head.Carry),
		InFlight: flying, Pending: pending, Joining: slices.Clone(p.joining),
	}, head
}

// statesInEventTime returns timing.Waits.States.
func statesInEventTime(p *compute.Program) []*plan.State {
	return slices.DeleteFunc(slices.Concat(p.Windowed, p.Operators), func(st *plan.State) bool {
		return st.Clock != plan.ClockEvent
	})
}

// waitsOf returns what waits for a watermark after a batch.
func (e *env) waitsOf(c compute.Carry) timing.Waits {
	until := func(st *plan.State) int64 {
		if st.Schema.Window != nil {
			return c.FirstEnd(st)
		}
		if wake, known := c.Wakes.Of(st.Schema.Name); known {
			return wake
		}
		return timing.Unknown
	}
	return timing.Waits{States: e.inEventTime, Until: until}
}

// observeSources returns timing.View.Sources, without the fields that only planning needs. It does no I/O.
func (p *planner) observeSources() map[int]*timing.Source {
	if !p.program.Timed && len(p.awaited) == 0 {
		return nil
	}
	all := map[int]*timing.Source{}
	for i, em := range p.sources.emitters {
		if p.plan.Sources[i].Time == nil && !slices.Contains(p.awaited, i) {
			continue
		}
		status := em.Status()
		all[i] = &timing.Source{
			Partitions: status, IsBlocked: p.holds.now().WaitsForLookup(em.ID()), Withheld: withheld(p.groups, status),
		}
	}
	return all
}

// withheld returns the partitions whose records some group holds back.
func withheld(groups []*align.Group, all []emitter.Status) map[batch.Partition]bool {
	if len(groups) == 0 {
		return nil
	}
	found := map[batch.Partition]bool{}
	for _, st := range all {
		found[st.Partition] = slices.ContainsFunc(groups, func(g *align.Group) bool { return g.Holds(st.Partition) })
	}
	return found
}

// planningView returns a complete snapshot for the batch that is being planned, whose ranges have been chosen.
func (p *planner) planningView() timing.View {
	sources := p.observeSources()
	for i, s := range sources { // order: the sources are independent
		s.LeftOut = p.leftOut[p.plan.Sources[i].ID]
	}
	for _, i := range p.awaited {
		s, id := sources[i], p.plan.Sources[i].ID
		s.Paused = p.isPaused(id)
		s.Received = p.sources.inboxes.progress(id)
		if ends := p.sources.queries[i].result(); ends != nil {
			s.Ends = p.aligner().reachable(*ends)
			_, s.Reached = p.line.committedThrough(s.Ends)
		}
	}
	v, _ := p.view()
	v.Sources = sources
	return v
}

// chooseHeld sets the clocks and the watermarks that batch b holds back. v is its planningView.
func (p *planner) chooseHeld(v *timing.View, b *batch.Batch) {
	d := p.line.step(timing.RangesChosen{View: v, Batch: b})
	b.HeldClocks = d.HeldClocks
	b.HeldWatermarks = d.HeldWatermarks
	for _, i := range d.QueryEnds {
		p.sources.queryEnds(i, !p.cfg.Bounded)
	}
	for _, i := range d.GaveUp {
		p.sources.queries[i].cancel()
		p.warnOfUnreadSource(i, b.Time)
	}
	for _, i := range p.awaited {
		isHeld := func(c batch.HeldClock) bool { return c.Source == p.plan.Sources[i].ID }
		if !slices.ContainsFunc(d.HeldClocks, isHeld) {
			p.sources.queries[i] = nil
		}
	}
}

// chooseIdle sets the idle partitions of batch b, and the watermarks that rise as a result. v is its planningView.
func (p *planner) chooseIdle(v *timing.View, b *batch.Batch) {
	d := p.line.step(timing.Starting{View: v, Batch: b})
	b.Idle = d.Idleness.Idle
	b.Active = d.Idleness.Active
	b.Advanced = d.Advanced
}

// notify passes an event to the machine that decides nothing but whether to plan again.
func (p *planner) notify(ev timing.Event) {
	if p.line.step(ev).Replan {
		p.sources.signal()
	}
}

// watchOutages examines the sources in the background, until they are closed.
func (p *planner) watchOutages() {
	p.sources.background.Go(func() {
		for delay.Sleep(p.sources.open, timing.WatchEvery) == nil {
			sources := p.observeSources()
			p.notify(timing.Examined{Now: p.cfg.Now(), Sources: sources})
		}
	})
}

// committedEvent describes a batch that has committed. The timeline adds the times.
func committedEvent(program *compute.Program, res *compute.Result) timing.Committed {
	ev := timing.Committed{Batch: res.Job.Batch}
	if !program.Timed {
		return ev
	}
	ev.Reads = make([]timing.Read, len(res.Job.Ranges))
	for i, r := range res.Job.Ranges {
		t := &res.Tasks[i]
		ev.Reads[i] = timing.Read{
			HasRecords: t.Input.Records > 0, ShowsTime: t.ShowsTime, Latest: t.EventTime, IsLate: res.Late[r.Partition],
		}
		if t.FirstTimestamp > 0 {
			ev.Reads[i].First = time.UnixMilli(t.FirstTimestamp)
		}
	}
	return ev
}
