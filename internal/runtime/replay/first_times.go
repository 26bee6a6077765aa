package replay

import (
	"context"
	"math"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

// probedOffsets is how far FirstEventTimes looks for a record with an event time.
const probedOffsets = 32

// FirstEventTimes returns the event time of the first record that is left in each partition whose source has deleted
// records. It requires Filling.FromInput. It runs the sources' steps into db, which must be empty.
func (f *Filler) FirstEventTimes(ctx context.Context, db *pebblestate.DB) (_ map[batch.Partition]int64, err error) {
	times := map[batch.Partition]int64{}
	r := newRun(f.r.plan, f.r.o)
	r.input = &input{clock: f.r.storeHead.Time}
	r.skippedSources = f.r.skippedSources
	for _, s := range r.plan.Sources {
		for _, g := range f.r.input.remaining {
			if g.Source == s.ID && s.Time != nil && g.Start > 0 && g.Start < g.End {
				g.End = min(g.End, g.Start+probedOffsets)
				r.input.add(s, g, 1)
			}
		}
	}
	if r.input.batches() == 0 {
		return times, nil
	}
	r.plan.Skipped = map[string]bool{}
	for _, e := range r.plan.Exchanges {
		r.plan.Skipped[e.Name] = true
	}
	for _, p := range r.plan.Persists {
		r.plan.Skipped[p.Name] = true
	}
	r.tables = map[string]pebblestate.StaticTable{}
	if r.input.tables, err = r.newTables(ctx, 1, nil); err != nil {
		return nil, err
	}
	r.outline.take(&txstate.Entry{Joined: r.input.joined}, 1)
	r.o.Begins = nil
	r.o.Committed = func(e *txstate.Entry) {
		for _, g := range e.Ranges {
			if _, known := times[g.Partition]; !known && g.EventTime != txstate.NoTime {
				times[g.Partition] = g.EventTime
			}
		}
	}
	_, err = r.drive(ctx, db, 1, 0, math.MaxInt64)
	if batch.CodeOf(err) == batch.CodeBadRecord { // the fill itself reports it, unless the ledger skips that record
		err = nil
	}
	return times, err
}

// CutWindows keeps the windows before the cutoffs from being emitted. Call it before the first round.
func (f *Filler) CutWindows(cutoffs plan.Cutoffs) {
	f.r.plan = new(*f.r.plan)
	f.r.plan.WindowCutoffs = cutoffs
}
