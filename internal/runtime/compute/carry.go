package compute

import (
	"context"
	"fmt"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/runaway"
	"github.com/tridentd/tridentd/internal/runtime/watermark"
	"github.com/tridentd/tridentd/txstate"
)

// Carry is what one batch leaves to the next, besides the rows of its states. It is stored with each commit, in the
// ledger entry, the positions and the engine's own states.
//
// Invariant: a carry is immutable once its batch is processed. The next batch copies what it changes
// (flight.assertCarryUnchanged).
type Carry struct {
	Times   *watermark.Times
	windows windowSet
	Given   []Given   // indexed like Plan.Sinks
	tally   deadTally // the counts of dead letters
	Wakes   Wakes
	// Failing has the rows of those failure states that hold back a sink's output or a lookup, by name. It is nil until
	// the executor has read them.
	Failing map[string]*failing.Error
	// Suspended has the operators that runaway.State lists. Wakes has no hints for them.
	Suspended *runaway.Set
	// hasTotals says that an earlier batch of the run has visited every plan.Total, so that their rows exist. It is not
	// stored.
	hasTotals bool
	// Amendments is the number of amendments that the carry reflects. It is not stored. If a batch in flight has a
	// different number than the last committed batch, it was computed from an outdated result (see Stages.Rebase).
	Amendments int
}

func (c Carry) String() string { return fmt.Sprint(*c.Times, c.windows, c.Given, c.tally, c.Wakes) }

// Past is everything that the state stage reads from earlier batches, other than the committed store.
type Past struct {
	Carry
	Overlays []Overlays // the writes of the batches still in flight, newest first
}

// LoadCarry reads what the last committed batch left.
func (p *Program) LoadCarry(ctx context.Context, db Store, snap *txstate.Snapshot) (c Carry, err error) {
	var last *txstate.Entry
	if snap.Txid > 0 {
		for e, err := range db.Store().Entries(ctx, snap.Txid, snap.Txid) {
			if err != nil {
				return c, err
			}
			if err := CheckSemantics(&e); err != nil {
				return c, err
			}
			last = &e
		}
	}
	c.Times = watermark.Restore(p.plan, snap.Positions, last)
	if len(p.Windowed) > 0 {
		if c.windows, err = loadWindows(ctx, db, p.Windowed); err != nil {
			return c, err
		}
	}
	if c.Times.Cutoffs, err = p.loadCutoffs(ctx, db); err != nil {
		return c, err
	}
	if p.plan.DeadLetters != nil {
		if c.tally, err = loadTally(ctx, db); err != nil {
			return c, err
		}
	}
	suspended, err := runaway.Read(ctx, db)
	if err != nil {
		return c, err
	}
	c.Suspended = suspended.In(p.plan)
	c.Wakes = p.withoutSuspended(nil, c.Suspended)
	c.Given, err = LoadGiven(ctx, p.plan, db)
	return c, err
}

// FirstEnd returns the earliest time at which an open window of st ends or closes. It returns Never if no window is
// open, or if st does not emit its windows when they close.
func (c Carry) FirstEnd(st *plan.State) int64 {
	if st.Emit&plan.EmitCloses == 0 && !c.windows[st.Schema.Name].hasUnsent(st) {
		return Never
	}
	return c.windows[st.Schema.Name].open.firstDue()
}

// Closable reports whether an open window is due to be emitted, given the watermarks in t and the batch timestamp now.
func (c Carry) Closable(p *Program, t *watermark.Times, now int64) bool {
	for _, st := range p.Windowed {
		mark := now
		if st.Clock == plan.ClockEvent {
			mark = t.Least(st.TimeSources)
		}
		if end := c.FirstEnd(st); end != Never && end <= mark {
			return true
		}
	}
	return false
}

// Head is the last committed batch.
type Head struct {
	Txid  batch.Txid
	Chain uint64
	Clock time.Time // the batch timestamp
	Carry
}
