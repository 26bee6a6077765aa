package exec

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file finds the windows that are still open, and closes them at the end of a bounded run (docs/adr/0017).

// OpenWindows describes what one state has not emitted or finished yet. engine.OpenWindows documents its fields.
type OpenWindows struct {
	State     string
	Kind      string
	Count     int64
	Future    int64
	Until     time.Time
	DrainsTo  time.Time
	ByBatch   bool
	Watermark time.Time
	HeldBy    batch.Partition
	IdleAt    time.Time
	Lateness  time.Duration
}

// chooseDrain plans the batches without data that close all windows in event time, one at a time.
func (p *planner) chooseDrain(ctx context.Context, b *batch.Batch) (bool, error) {
	v, head := p.view()
	if v.InFlight > 0 || p.line.timingState().Phase == timing.Drained {
		return false, nil
	}
	if p.needsFirstBatch() {
		return true, nil
	}
	p.line.step(timing.DrainResumed{BatchTime: b.Time})
	timersUntil := cmp.Or(p.line.timingState().Goal.Time, b.Time)
	if due, err := p.dueBy(ctx, head.Times, timersUntil, nil); err != nil || due {
		return due, err
	}
	states, err := p.program.OpenStates(ctx, p.db(), head, b.Time)
	if err != nil {
		return false, err
	}
	open := make([]timing.Open, len(states))
	for i, s := range states {
		open[i] = timing.Open{State: s.State, Kind: s.Kind, Until: s.Drained}
	}
	b.Drain = p.line.step(timing.DrainSurveyed{View: &v, Open: open}).Drain
	if len(b.Drain) == 0 {
		p.cfg.OnDrained()
	}
	return len(b.Drain) > 0, nil
}

// StillOpen lists what the last committed batch has left open, and what holds it. No batch may be in flight.
func (x *Executor) StillOpen(ctx context.Context) ([]OpenWindows, error) {
	head, _ := x.line.state()
	if ask(x.line, func(m *timing.Machine) bool { return m.FoundNothingOpen(head.Txid) }) { // that has taken a scan
		return nil, nil
	}
	states, err := x.program.OpenStates(ctx, x.db(), head, head.Clock)
	if err != nil || len(states) == 0 {
		return nil, err
	}
	var idle watermark.Idleness
	for e, err := range x.db().Store().Entries(ctx, head.Txid, head.Txid) {
		if err != nil {
			return nil, err
		}
		idle = watermark.Idleness{Idle: e.Idle, Active: e.Active}
	}
	positions := x.Point().Positions
	allIdle := head.Times.AllIdle(x.plan)
	all := make([]OpenWindows, len(states))
	for i, s := range states {
		o := &all[i]
		*o = OpenWindows{State: s.Name, Kind: s.Kind, Count: s.Count, Future: s.Future, Until: time.Unix(0, s.Until).UTC()}
		o.ByBatch = s.Clock == plan.ClockBatch
		if o.ByBatch {
			continue
		}
		mark := head.Times.Least(s.TimeSources)
		if s.Drained > mark {
			o.DrainsTo = time.Unix(0, s.Drained).UTC()
		}
		if mark != txstate.NoTime {
			o.Watermark = time.Unix(0, mark).UTC()
		}
		if k := slices.IndexFunc(s.TimeSources, func(k int) bool { return head.Times.Marks[k] == mark }); k >= 0 {
			src := x.plan.Sources[s.TimeSources[k]]
			o.HeldBy = head.Times.Holder(src.ID, idle)
			if src.Time != nil {
				o.Lateness = src.Time.Lateness
			}
			if head.Times.PartTime(o.HeldBy) == txstate.NoTime && allIdle.Marks[s.TimeSources[k]] > mark {
				o.IdleAt = ask(x.line, func(m *timing.Machine) time.Time { return m.IdleAt(src.ID, positions) })
			}
		}
	}
	return all, nil
}

// String says in one line what is open and why.
func (o OpenWindows) String() string {
	text := fmt.Sprintf("%s: %s still open, until %s", o.State,
		phrase.Count(o.Count, o.Kind+" is", o.Kind+"s are"), o.Until.Format(time.RFC3339Nano))
	if o.Future > 0 {
		text += fmt.Sprintf(" (%d because of future rows, which move neither the watermark nor a drain)", o.Future)
	}
	switch {
	case o.ByBatch:
		return text + " of batch time, which only a later run reaches"
	case o.HeldBy.Topic == "":
		return text + "; there is no watermark, because source " + o.HeldBy.Source + " has no partition"
	case !o.IdleAt.IsZero():
		return fmt.Sprintf("%s; %s has shown no event time, and holds the watermark back until it is idle: "+
			"a run after %s closes those that the other partitions have passed",
			text, o.HeldBy, o.IdleAt.Add(time.Second-1).UTC().Format(time.RFC3339))
	case o.Watermark.IsZero():
		return fmt.Sprintf("%s; there is no watermark, because %s has shown no event time", text, o.HeldBy)
	}
	text += fmt.Sprintf("; the watermark is %s, held by %s", o.Watermark.Format(time.RFC3339Nano), o.HeldBy)
	if o.Lateness > 0 {
		text += fmt.Sprintf(" and a lateness of %s", o.Lateness)
	}
	return text
}
