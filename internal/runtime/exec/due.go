package exec

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// This file decides when a batch without data is needed, to emit a closing window or to fire a timer.

// atOnce is a due time that has always passed.
var atOnce = time.UnixMilli(1)

// nextDue returns when to plan a batch without data, or the zero time if none is needed. None is needed while batches
// are in flight, because they may do the work.
func (p *planner) nextDue() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	head, flying := p.line.state()
	if flying > 0 || p.drained.Load() || p.sources.inboxes.loading() {
		return time.Time{}
	}
	if head.Txid == p.firstBatch.after && !p.first.recheck.IsZero() && !p.draining.Load() {
		return p.first.recheck
	}
	if p.draining.Load() || p.needsFirstBatch() || p.isIdleBatchNext(head) || head.Closable(p.program, head.Times, txstate.NoTime) {
		return atOnce
	}
	if p.canReleaseWatermark(head) {
		return atOnce
	}
	first := int64(compute.Never) // the earliest due time, in batch time
	if retry := p.holds.now().NextRetry(); !retry.IsZero() {
		first = retry.UnixNano()
	}
	if len(p.clocks) > 0 || len(p.heldWatermarks) > 0 || len(p.spells) > 0 && head.WaitsForWatermark(p.program) {
		first = min(first, p.nextWatch())
	}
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
		if !known || st.Clock == plan.ClockEvent && wake <= head.Times.Least(st.TimeSources) {
			return atOnce
		}
		if st.Clock == plan.ClockBatch && wake <= st.BatchClock(time.Unix(0, wake), p.heldClocks) {
			first = min(first, p.paced(st, wake, head.Clock))
		}
	}
	var at time.Time
	if len(p.heldWatermarks) == 0 { // idleDue does not know the limits, so the watch takes its place
		at = p.idleDue(head.Carry)
	}
	if t := time.Unix(0, first).UTC(); first != compute.Never && (at.IsZero() || t.Before(at)) {
		at = t
	}
	if at.IsZero() {
		return at
	}
	return at.Add(time.Millisecond - 1).Truncate(time.Millisecond) // batch timestamps are whole milliseconds
}

// nextWatch returns when to plan again for the sake of held clocks and advancing watermarks. Such planning starts a batch
// only if something is due. The caller holds p.mu.
func (p *planner) nextWatch() int64 {
	if p.asked.IsZero() {
		return atOnce.UnixNano()
	}
	return p.asked.Truncate(watchEvery).Add(watchEvery).UnixNano()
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
// run that waits for the timer has no pause. The caller holds p.mu.
func (p *planner) paced(st *plan.State, wake int64, last time.Time) int64 {
	pause := pauseOf(st)
	if pause == 0 || last.IsZero() || !p.reachedWhen.IsZero() && wake <= p.reachedWhen.UnixNano() {
		return wake
	}
	return max(wake, last.Add(pause).UnixNano())
}

// needsFirstBatch reports whether the pipeline has results even without input, and has not committed them yet.
func (p *planner) needsFirstBatch() bool {
	head, _ := p.line.state()
	return head.Txid == p.firstBatch.after && !p.firstBatch.totalsExist && p.plan.StartsWithoutInput()
}

// dueWithoutData reports whether batch b, which has no ranges, would close a window or fire a timer.
func (p *planner) dueWithoutData(ctx context.Context, b *batch.Batch) (bool, error) {
	head, flying := p.line.state()
	if flying > 0 {
		return false, nil
	}
	if p.needsFirstBatch() || p.isIdleBatchNext(head) || p.holds.now().NeedsBatch(b.Txid) || releasesWatermark(b, head) {
		return true, nil
	}
	if due, err := p.dueBy(ctx, head.Times, b.Time, b.HeldClocks); err != nil || due || !head.WaitsForWatermark(p.program) {
		return due, err
	}
	// A partition that has just become idle may have held the watermark back.
	p.chooseIdle(b)
	p.mu.Lock()
	next := p.timesWithoutData(watermark.IdlenessOf(b), b.Advanced)
	p.mu.Unlock()
	if slices.Equal(next.Marks, head.Times.Marks) {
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
			clock = t.Least(st.TimeSources)
		}
		if wake, known := head.Wakes.Of(name); known && wake > clock || !p.startsBatches(st) {
			continue
		}
		first, err := p.firstTimer(ctx, name, head.Wakes)
		if err != nil {
			return false, err
		}
		wakes.Set(name, first)
		p.mu.Lock()
		tooSoon := st.Clock == plan.ClockBatch && p.paced(st, first, head.Clock) > now.UnixNano()
		p.mu.Unlock()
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
	if len(p.plan.Sinks) > 0 && !p.drained.Load() && slices.ContainsFunc(p.program.Operators, wakesAtOnce) {
		return false
	}
	ends = p.aligner().reachable(ends)
	if p.endsBeforeLookups(ends) {
		return true
	}
	if p.cfg.OnDrained != nil {
		p.startDraining(ends)
		return p.drained.Load()
	}
	now, through := p.line.committedThrough(ends)
	through = through && len(now.Held) == 0
	if through && p.awaitsIdleBatch() {
		return false
	}
	p.mu.Lock()
	if !through || p.reachedAt == nil {
		p.reachedAt, p.reachedWhen = now, p.cfg.Now().Truncate(time.Millisecond)
	}
	at, when := p.reachedAt, p.reachedWhen
	p.mu.Unlock()
	head, _ := p.line.state()
	if head.Txid != last.Txid { // that commit may have released a sink, and the run asks again after it
		return false
	}
	if !through || p.needsFirstBatch() || head.Closable(p.program, at, txstate.NoTime) {
		return false
	}
	for st := range p.program.WithTimers(head.Wakes) {
		clock := at.Least(st.TimeSources)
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
