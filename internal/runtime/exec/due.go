package exec

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file decides when a batch without data is needed, to emit a closing window or to fire a timer.

// nextDue returns when to plan a batch without data, or the zero time if none is needed. None is needed while batches
// are in flight, because they may do the work.
func (p *planner) nextDue() time.Time {
	if _, flying := p.line.state(); flying > 0 || p.sources.inboxes.loading() {
		return time.Time{}
	}
	v, head := p.view()
	state := p.line.timingState()
	if v.InFlight > 0 || state.Phase == timing.Drained {
		return time.Time{}
	}
	if at := p.firstRecheck(head.Txid); !at.IsZero() && state.Phase != timing.Draining {
		return at
	}
	if p.needsFirstBatch() || head.Closable(p.program, head.Times, txstate.NoTime) {
		return timing.AtOnce
	}
	if v.DueNeedsSources(p.plan) {
		v.Sources = p.observeSources()
	}
	at := ask(p.line, func(m *timing.Machine) time.Time { return m.Due(&v) })
	at = timing.Earliest(at, p.timersDue(head, state))
	at = timing.Earliest(at, p.holds.now().NextRetry().UTC())
	if at.IsZero() {
		return at
	}
	return at.Add(time.Millisecond - 1).Truncate(time.Millisecond) // batch timestamps are whole milliseconds
}

// timersDue returns when a timer or a window in batch time needs a batch, or the zero time.
func (p *planner) timersDue(head compute.Head, state timing.State) time.Time {
	first := int64(compute.Never)
	for _, st := range p.program.Windowed {
		if st.Clock == plan.ClockBatch {
			first = min(first, head.FirstEnd(st))
		}
	}
	for st := range p.program.WithTimers(head.Wakes) {
		if !p.startsBatches(st) {
			continue
		}
		wake, known := head.Wakes.Of(st.Schema.Name)
		if !known || st.Clock == plan.ClockEvent && wake <= head.Times.Clock(st) {
			return timing.AtOnce
		}
		if st.Clock == plan.ClockBatch && wake <= st.BatchClock(time.Unix(0, wake), state.HeldClocks) {
			first = min(first, paced(st, wake, head.Clock, state.Goal))
		}
	}
	if first == compute.Never {
		return time.Time{}
	}
	return time.Unix(0, first).UTC()
}

// clockPause is the least time between a batch and the next one that runs only because a condition on the current time
// has changed for some rows. Rows that are a millisecond apart would otherwise take a commit each, and push the batches
// with input out of the ledger.
const clockPause = 500 * time.Millisecond

// userTimerPause is like clockPause for an updater's timers. It is shorter, because they can stand for brief timeouts.
const userTimerPause = 100 * time.Millisecond

// pauseOf returns the pause for a state whose timers in batch time produce results, and 0 for any other.
func pauseOf(st *plan.State) time.Duration {
	switch {
	case st.FollowsClock, st.Polls:
		return clockPause
	case st.UserTimers && st.Clock == plan.ClockBatch:
		return userTimerPause
	}
	return 0
}

// paced returns when a timer of a state starts a batch without data, given the timestamp of the last batch. A bounded
// run that waits for the timer has no pause.
func paced(st *plan.State, wake int64, last time.Time, goal timing.Goal) int64 {
	pause := pauseOf(st)
	if pause == 0 || last.IsZero() || !goal.Time.IsZero() && wake <= goal.Time.UnixNano() {
		return wake
	}
	return max(wake, last.Add(pause).UnixNano())
}

// needsFirstBatch reports whether the pipeline has results even without input, and has not committed them yet.
func (p *planner) needsFirstBatch() bool {
	head, _ := p.line.state()
	return head.Txid == p.firstBatch.after && !p.firstBatch.totalsExist && p.plan.StartsWithoutInput()
}

// dueWithoutData reports whether batch b, which has no ranges, would close a window or fire a timer. v is its
// planningView.
func (p *planner) dueWithoutData(ctx context.Context, v *timing.View, b *batch.Batch) (bool, error) {
	if v.InFlight > 0 {
		return false, nil
	}
	isNeeded := ask(p.line, func(m *timing.Machine) bool { return m.NeedsBatch(v, b) })
	if isNeeded || p.needsFirstBatch() || p.holds.now().NeedsBatch(b.Txid) {
		return true, nil
	}
	if due, err := p.dueBy(ctx, v.Times, b.Time, b.HeldClocks); err != nil || due || !v.Waits.Exist() {
		return due, err
	}
	// A partition that has just become idle may have held the watermark back.
	p.chooseIdle(v, b)
	next := v.Forecast(p.plan, b)
	if slices.Equal(next.Marks, v.Times.Marks) {
		return false, nil
	}
	return p.dueBy(ctx, next, b.Time, b.HeldClocks)
}

// dueBy reports whether a window closes or a timer fires by the watermarks in t, the batch timestamp now and the held
// clocks. It refreshes the timer hints that it has to check. No batch is in flight, and only its caller can start one.
func (p *planner) dueBy(ctx context.Context, t *watermark.Times, now time.Time, held []batch.HeldClock) (due bool, _ error) {
	head, _ := p.line.state()
	if head.Closable(p.program, t, now.UnixNano()) {
		return true, nil
	}
	wakes := p.program.EditWakes(head.Wakes)
	for st := range p.program.WithTimers(head.Wakes) {
		name, clock := st.Schema.Name, st.BatchClock(now, held)
		if st.Clock == plan.ClockEvent {
			clock = t.Clock(st)
		}
		if wake, known := head.Wakes.Of(name); known && wake > clock || !p.startsBatches(st) {
			continue
		}
		first, err := p.firstTimer(ctx, name, head.Wakes)
		if err != nil {
			return false, err
		}
		wakes.Set(name, first)
		tooSoon := st.Clock == plan.ClockBatch && paced(st, first, head.Clock, p.line.timingState().Goal) > now.UnixNano()
		due = due || first <= clock && !tooSoon
	}
	p.line.refineWakes(wakes.Finished())
	return due, nil
}

// firstTimer returns the earliest committed timer of an operator's state. The master of a cluster assumes that a timer
// is due, because a batch without data costs less than a scan of all slots, and also renews the hint. hints are
// those of the last committed batch, or nil if a commit may be under way.
func (p *planner) firstTimer(ctx context.Context, name string, hints compute.Wakes) (int64, error) {
	if p.remote != nil {
		return txstate.NoTime, nil
	}
	return hints.FirstTimer(ctx, p.db(), name)
}

// reached implements Executor.Reached. It does not wait for windows and future timers in batch time, because batch time
// never stops. The timers of an updater, and of an operator that follows the clock, count up to the moment at which the
// end offsets were reached.
func (p *planner) reached(ends map[batch.Partition]int64) bool {
	last, _ := p.line.state()
	wakesAtOnce := func(st *plan.State) bool {
		if p.holds.isHeldByFailure(p.program.SinkOf[st.Schema.Name], &last.Carry) { // see Executor.FailingSink
			return false
		}
		if wake, known := last.Wakes.Of(st.Schema.Name); st.Clock != plan.ClockBatch || known && wake > plan.WakeAtOnce {
			return false
		}
		wake, err := p.firstTimer(context.Background(), st.Schema.Name, nil)
		return err == nil && wake <= plan.WakeAtOnce // a read error is left for the next batch to report
	}
	if len(p.plan.Sinks) > 0 && p.line.timingState().Phase != timing.Drained && slices.ContainsFunc(p.program.Operators, wakesAtOnce) {
		return false
	}
	ends = p.aligner().reachable(ends)
	if p.endsBeforeLookups(ends) {
		return true
	}
	if _, through := p.line.committedThrough(ends); through {
		v, _ := p.view()
		v.Sources = p.observeSources()
		p.notify(timing.EndsCommitted{Ends: ends, Now: p.cfg.Now(), View: &v})
	} else {
		p.notify(timing.EndsPending{Now: p.cfg.Now()})
	}
	state := p.line.timingState()
	if state.Goal.Times == nil {
		return state.Phase == timing.Drained
	}
	at, when := state.Goal.Times, state.Goal.Time
	head, _ := p.line.state()
	if head.Txid != last.Txid { // that commit may have released a sink, and the run asks again after it
		return false
	}
	if p.needsFirstBatch() || head.Closable(p.program, at, txstate.NoTime) {
		return false
	}
	for st := range p.program.WithTimers(head.Wakes) {
		clock := at.Clock(st)
		if pauseOf(st) > 0 {
			clock = when.UnixNano()
		} else if st.Clock != plan.ClockEvent {
			continue
		}
		if wake, known := head.Wakes.Of(st.Schema.Name); known && wake > clock {
			continue
		}
		// A read error is left for the next batch to report.
		if wake, err := p.firstTimer(context.Background(), st.Schema.Name, nil); err == nil && wake <= clock {
			return false
		}
	}
	return true
}
