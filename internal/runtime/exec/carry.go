package exec

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// carry is what one batch leaves to the next, besides the rows of its states. It is stored with each commit, in the
// ledger entry, the positions and the engine's own states.
//
// Invariant: a carry is immutable once its batch is processed. The next batch copies what it changes
// (flight.assertCarryUnchanged).
type carry struct {
	times   *times
	windows windowSet
	given   []given // as Plan.Sinks
	tally   tally   // of dead letters
	// wakes holds, by operator state, a time before which no timer is set. A hint that is missing or too early costs a
	// scan of the timers, and one that is too late would lose a timer (assertWakes).
	wakes map[string]int64
	// amendments counts those that the carry reflects. It is not stored. A batch in flight whose count differs from the
	// committed one was computed from an outdated result (stages.rebase).
	amendments int
}

func (c carry) String() string { return fmt.Sprint(*c.times, c.windows, c.given, c.tally, c.wakes) }

// past is everything that the state stage reads from earlier batches, other than the committed store.
type past struct {
	carry
	overlays []overlays // of the batches still in flight, newest first
}

// loadCarry reads what the last committed batch left.
func (p *program) loadCarry(ctx context.Context, db stateStore, snap *txstate.Snapshot) (c carry, err error) {
	c.times = newTimes(p.plan)
	if snap.Txid > 0 {
		for e, err := range db.Store().Entries(ctx, snap.Txid, snap.Txid) {
			if err != nil {
				return c, err
			}
			if err := checkSemantics(&e); err != nil {
				return c, err
			}
			c.times.take(p.plan, e.Watermarks)
		}
	}
	for _, at := range snap.Positions {
		i, listed := p.sourceAt[at.Source]
		if listed && at.Topic != "" && at.Joined != 0 && p.plan.Sources[i].Time != nil {
			c.times.parts[at.Partition] = at.EventTime
		}
	}
	if len(p.windowed) > 0 {
		if c.windows, err = loadWindows(ctx, db); err != nil {
			return c, err
		}
	}
	if p.plan.Dead != nil {
		if c.tally, err = loadTally(ctx, db); err != nil {
			return c, err
		}
	}
	c.given, err = loadGiven(ctx, p.plan, db)
	return c, err
}

// firstEnd is the earliest end of an open window of st that will be emitted when it closes, or never.
func (c carry) firstEnd(st *plan.State) int64 {
	first := int64(never)
	if st.Emit&plan.EmitCloses == 0 {
		return first
	}
	for start, closed := range c.windows[st.Schema.Name] { // order: a minimum
		if closed == 0 {
			first = min(first, endOf(st.Schema.Window, st.Schema.Name, start))
		}
	}
	return first
}

// closable reports whether an open window is due to be emitted, given the watermarks in t and the batch timestamp now.
func (c carry) closable(p *program, t *times, now int64) bool {
	for _, st := range p.windowed {
		mark := now
		if st.Clock == plan.ClockEvent {
			mark = t.least(st.TimeSources)
		}
		if end := c.firstEnd(st); end != never && end <= mark {
			return true
		}
	}
	return false
}

// waitsForWatermark reports whether a higher watermark could close a window or fire a timer.
func (c carry) waitsForWatermark(p *program) bool {
	for _, st := range p.windowed {
		if st.Clock == plan.ClockEvent && c.firstEnd(st) != never {
			return true
		}
	}
	for _, st := range p.operators {
		if wake, known := c.wakes[st.Schema.Name]; st.Clock == plan.ClockEvent && (!known || wake != never) {
			return true
		}
	}
	return false
}

// mayBeDue reports whether the watermarks in t would close a window or, going by the hints, fire a timer.
func (c carry) mayBeDue(p *program, t *times) bool {
	for _, st := range p.operators {
		if st.Clock == plan.ClockEvent && c.wakes[st.Schema.Name] <= t.least(st.TimeSources) {
			return true
		}
	}
	return c.closable(p, t, txstate.NoTime)
}

// head is the last committed batch.
type head struct {
	txid  batch.Txid
	chain uint64
	clock time.Time // the batch timestamp
	carry
}
