package replay

import (
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// pace makes a fill close exactly the windows, and fire exactly the timers, that the store has closed and fired. This
// matters because a fill writes to no sink. A window that only the fill closed would never reach a sink, and a window
// that only the store closed would reach it twice.
//
// The fill's watermarks can differ from the recorded ones, for example if the allowed lateness has changed. So pace
// caps them at the watermarks that the store's last batch used, and appends two empty batches. The first raises the
// watermarks to that cap, and the second closes the windows and fires the timers that are then due.
type pace struct {
	ends     map[string]int64 // the watermark cap by source; other sources have no cap
	last     batch.Txid       // the last batch before the empty ones
	setBy    batch.Txid       // the entry before the store's last batch; 0 if there is none
	finishes bool             // this is the fill's last round, so the empty batches follow
}

// paceBatches is how many batches a pace adds.
const paceBatches = 2

// paceOf returns the pace for the sources that have a watermark and are not exempt, or nil if there are none.
func (r *run) paceOf(ctx context.Context, exempt []string, name func(txid batch.Txid, source string) string) (*pace, error) {
	p := &pace{ends: map[string]int64{}}
	// A batch uses the watermarks of the entry before it. Resets and migrations pass watermarks on but close no
	// windows, so search backwards for the last batch, and then take the entry before that.
	for txid, passedLastBatch := r.last, false; txid >= r.first; txid-- {
		left, reset := map[string]int64{}, false
		for e, err := range r.o.Store.Store().Entries(ctx, txid, txid) {
			if err != nil {
				return nil, err
			}
			reset = e.Reset
			for _, w := range e.Watermarks {
				left[name(txid, w.Source)] = w.Time
			}
		}
		if txid == r.last {
			for _, s := range r.plan.Sources {
				if at, ok := left[s.ID]; ok && !slices.Contains(exempt, s.ID) {
					p.ends[s.ID] = at
				}
			}
		}
		if passedLastBatch {
			p.lower(left)
			p.setBy = txid
			break
		}
		passedLastBatch = !reset
		if passedLastBatch && txid == 1 {
			p.lower(nil)
		}
	}
	if len(p.ends) == 0 {
		return nil, nil
	}
	return p, nil
}

// lower reduces each cap to the given watermark of its source, or to NoTime if the source has none.
func (p *pace) lower(to map[string]int64) {
	for source, end := range p.ends { // order: the sources are independent
		if at, ok := to[source]; ok {
			p.ends[source] = min(end, at)
		} else {
			p.ends[source] = txstate.NoTime
		}
	}
}

// watermark returns the watermark to use for a source, given the one that the fill has computed. It implements
// exec.Overrides.Watermark.
func (p *pace) watermark(txid batch.Txid, source string, own int64) int64 {
	end, ok := p.ends[source]
	hasRecords := !p.finishes || txid <= p.last
	if !ok || hasRecords && own < end {
		return own
	}
	return end
}

// withEmptyBatches yields the entries, followed by the pace's empty batches, which have the timestamp of the last
// batch.
func (p *pace) withEmptyBatches(entries iter.Seq2[txstate.Entry, error]) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		var next txstate.Entry
		for e, err := range entries {
			next.Txid, next.Attempt = e.Txid, e.Attempt
			if !e.Reset {
				next.Time = e.Time
				next.Seed = e.Seed
				next.Idle = e.Idle
				next.Active = e.Active
				next.HeldClocks = e.HeldClocks
			}
			if !yield(e, err) {
				return
			}
		}
		for range paceBatches {
			next.Txid++
			if !yield(next, nil) {
				return
			}
		}
	}
}
