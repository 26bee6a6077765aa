package timing_test

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// The simulation mixes records, tombstones, files, outages, freezes, aborts and crashes in a random order. It then repairs
// the sources, and plans only when the machine asks for it. README.md has the invariants, by the numbers used here.

func TestSimulation(t *testing.T) {
	seen := map[string]int{}
	for seed := range uint64(500) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { newWorld(t, seed, seen).run(false) })
	}
	t.Log(seen)
	for _, situation := range []string{
		"idle", "idle with tombstones", "advance", "held watermark", "step", "held clock", "due by idleness", "drain", "settled",
		"idle at the end",
	} {
		if seen[situation] == 0 {
			t.Errorf("no seed has reached the situation %q", situation)
		}
	}
}

// Invariant 9.
func TestDecisionsDependOnlyOnTheEvents(t *testing.T) {
	for seed := range uint64(40) {
		plain, inspected := newWorld(t, seed, map[string]int{}), newWorld(t, seed, map[string]int{})
		plain.run(false)
		inspected.run(true)
		if !slices.Equal(plain.trace, inspected.trace) {
			t.Errorf("seed %d: the two runs have decided differently", seed)
		}
	}
}

func (w *world) run(inspects bool) {
	for range w.rnd.IntN(300) {
		w.act()
		if inspects {
			w.m.Step(timing.Inspected{Now: w.now, View: w.view()})
			w.m.Progress(w.view(), w.now)
			w.m.Due(w.view())
		}
	}
	for _, p := range w.parts {
		p.isBroken = false
	}
	if w.cfg.Bounded {
		w.finishBounded()
	} else {
		w.finishLive()
	}
}

// act takes one random step.
func (w *world) act() {
	p := w.parts[w.rnd.IntN(len(w.parts))]
	switch n := w.rnd.IntN(100); {
	case n < 15 && !p.isGone:
		switch p.Number % 4 {
		case 1:
			w.produce(p, txstate.NoTime)
		case 2: // it stays quiet
		default:
			w.produce(p, w.now.Add(-time.Duration(w.rnd.IntN(8))*time.Second).UnixNano())
		}
	case n < 35:
		for range 1 + w.rnd.IntN(6) {
			w.tick()
		}
	case n < 65 && len(w.pending) < maxInFlight:
		w.plan()
	case n < 90 && len(w.pending) > 0:
		w.commit()
	case n == 90 && len(w.pending) > 0:
		w.abort()
	case n == 91:
		w.freeze(2 * idleTimeout)
	case n == 92:
		w.freeze(time.Duration(w.rnd.IntN(10)) * time.Second)
		w.start()
	case n == 93 && len(w.parts) < 8:
		w.addPartition(p.source)
	case n == 94 && p.foundEnd > 0 && p.saved.Next == p.end():
		p.isGone = true
	case n == 95 && !p.isGone, n > 95 && p.isBroken:
		p.isBroken = !p.isBroken
		w.tick()
	}
}

// work runs batches for as long as there are any.
func (w *world) work() {
	for n := 0; len(w.pending) > 0 || w.plan(); n++ {
		w.require(n < 1000, "8: batches run without end")
		w.commit()
	}
}

// finishLive lets a run without further input go on, until it must have closed all that it can.
func (w *world) finishLive() {
	w.tick()
	w.work()
	for range 4 * idleTimeout / timing.WatchEvery {
		due := w.m.Due(w.view())
		if w.tick() || !due.IsZero() && !due.After(w.now) {
			w.work()
			continue
		}
		idle := w.m.Progress(w.view(), w.now).Idle
		next := w.view().Forecast(w.cfg.Plan, &batch.Batch{Active: idle.Active, HeldWatermarks: w.times.Held})
		w.require(!w.closesWindow(next), "6: a window could close now, but the next planning is due at %s", due)
		if !due.IsZero() {
			w.seen["due by idleness"]++
		}
	}
	w.require(len(w.times.Held) == 0, "4: the watermarks %v stay held", w.times.Held)
	w.require(len(w.m.State().HeldClocks) == 0, "5: a clock stays held")
	if len(w.view().Joining) == 0 {
		w.require(!w.closesWindow(w.times.AllIdle(w.cfg.Plan)), "6: a window stays open although all partitions are idle")
	}
}

// finishBounded takes a bounded run to its end.
func (w *world) finishBounded() {
	ends := w.endsOf(w.state.TimeSources...)
	for n := 0; !w.hasEnded(ends); n++ {
		w.require(n < 1000, "7: the run does not end")
		due := w.m.Due(w.view())
		isDue := !due.IsZero() && !due.After(w.now)
		switch {
		case len(w.pending) > 0:
			w.commit()
		case isDue || !w.hasCommitted(ends) || w.closesWindow(w.times):
			w.plan()
		default:
			w.tick()
		}
	}
	w.require(w.hasCommitted(ends), "7: the run has ended before its input")
	w.require(len(w.times.Held) == 0 || len(w.pending) > 0, "7: the run has ended with a held watermark")
	w.require(!w.closesWindow(w.times), "7: the run has ended with a window that its watermark has reached")
	w.require(!w.cfg.Drains || len(w.windows) == 0, "7: the drain has left windows open")
	if w.m.State().Phase == timing.Settled {
		w.seen["settled"]++
	}
	for source, mark := range w.times.Marks {
		lowest := int64(timing.Never)
		for _, p := range w.parts {
			if p.source == source && w.isIdleAtEnd(p) {
				w.seen["idle at the end"]++
			} else if p.source == source {
				lowest = min(lowest, w.times.PartTime(p.Partition))
			}
		}
		if lowest != txstate.NoTime && lowest != timing.Never && !w.cfg.Drains {
			lateness := int64(w.cfg.Plan.Sources[source].Time.Lateness)
			w.require(mark >= lowest-lateness, "7: an empty partition holds back source %d", source)
		}
	}
}

// isIdleAtEnd reports whether a bounded run is at its end, and a partition has stayed empty in a source that is not new.
func (w *world) isIdleAtEnd(p *partition) bool {
	first := w.firstRead[p.source]
	return w.isAtEnd && p.end() == 0 && !first.IsZero() && w.now.Sub(first) >= idleTimeout
}

// mayBeIdleAtEnd is isIdleAtEnd, but also accepts old event times from a source with files, whose records have no timestamps.
func (w *world) mayBeIdleAtEnd(p *partition) bool {
	hasFile, isOld := false, false
	for _, q := range w.parts {
		for _, r := range q.records[:q.saved.Next] {
			hasFile = hasFile || q.source == p.source && r.timestamp.IsZero()
			isOld = isOld || q.source == p.source && r.eventTime != txstate.NoTime && r.eventTime <= w.now.Add(-idleTimeout).UnixNano()
		}
	}
	return w.isIdleAtEnd(p) || w.isAtEnd && hasFile && isOld
}

func (w *world) require(holds bool, format string, args ...any) {
	w.t.Helper()
	if !holds {
		w.t.Fatalf("after txid %d, at %s: invariant %s", w.txid, w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) checkIdle(b *batch.Batch) {
	w.require(slices.IsSortedFunc(b.Idle, batch.Partition.Compare), "9: the idle partitions are not in order")
	for _, p := range w.parts {
		isIdle := watermark.IdlenessOf(b).IsIdle(p.Partition)
		next := p.nextAfter(b.Ranges)
		isExhausted := next == p.end() && !p.isBroken
		if p.touchedAt.IsZero() && isExhausted {
			p.touchedAt = b.Time
		}
		switch {
		case p.isGone:
			w.require(isIdle, "2: %s is gone, but holds the watermark back", p.Partition)
		case isIdle:
			w.require(isExhausted, "1: %s is idle, but may have unread records", p.Partition)
			w.require(b.Time.Sub(p.shownAt) >= idleTimeout, "1: %s is idle, but showed a time at %s", p.Partition, p.shownAt)
			isWatched := w.cfg.Bounded || b.Time.Sub(p.disturbedAt) >= idleTimeout
			w.require(isWatched, "1: %s is idle, but was not watched until %s", p.Partition, p.disturbedAt)
			if p.end() == 0 && !w.mayBeIdleAtEnd(p) {
				w.require(b.Time.Sub(p.addedAt) >= idleTimeout, "1: %s is idle, but new", p.Partition)
			}
			w.seen["idle"]++
			if next > p.next {
				w.seen["idle with tombstones"]++
			}
		case isExhausted && next == p.next:
			w.require(b.Time.Sub(p.touchedAt) < idleTimeout, "2: %s is active, but quiet since %s", p.Partition, p.touchedAt)
		}
	}
}

func (w *world) checkAdvanced(b *batch.Batch) {
	for _, a := range b.Advanced {
		w.seen["advance"]++
		for _, p := range w.parts {
			if p.Source != a.Source {
				continue
			}
			rule := w.cfg.Plan.Sources[p.source].Time
			w.require(rule.Advances && !w.cfg.Bounded, "3: %s advances without the option", a.Source)
			w.require(watermark.IdlenessOf(b).IsIdle(p.Partition), "3: %s advances while %s is active", a.Source, p.Partition)
			w.require(a.Time <= b.Time.Add(-rule.Lateness).UnixNano(), "3: %s advances beyond the clock", a.Source)
		}
	}
}

// checkHeld is called before the world takes over the times that a committed batch leaves.
func (w *world) checkHeld(b *batch.Batch, after *watermark.Times) {
	for _, p := range w.parts {
		isUnfinished := p.saved.Joined != 0 && p.saved.Next < p.foundEnd
		if isUnfinished && w.cfg.Plan.Sources[p.source].Time.LatenessUnset {
			w.require(after.Marks[p.source] == w.times.Marks[p.source], "4: the watermark rises before %s is read", p.Partition)
			w.seen["held watermark"]++
		}
	}
	if slices.ContainsFunc(b.HeldWatermarks, func(h batch.HeldWatermark) bool { return h.Time != txstate.NoTime }) {
		w.seen["step"]++
	}
}

func (w *world) checkClocks(b *batch.Batch, d timing.Decision) {
	if len(d.GaveUp) > 0 {
		w.require(b.Time.Sub(w.firstPlanned) >= catchup.Patience, "5: the clock has not waited long enough")
		w.awaited = nil
	}
	if len(timing.Awaited(w.cfg.Plan)) > 0 && !w.hasCommitted(w.awaited) {
		isHeld := len(b.HeldClocks) == 1 && b.HeldClocks[0].Time <= w.firstPlanned.UnixNano()
		w.require(isHeld, "5: timers fire before the backlog is read: %v", b.HeldClocks)
		w.seen["held clock"]++
	}
}
