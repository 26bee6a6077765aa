package replay

import (
	"context"
	"iter"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// pace has a fill end with just the windows closed, and the timers fired, that the store has closed and fired. A fill sends
// nothing: what it closed beyond that would never reach a sink, and what it left open would reach it twice.
//
// So its watermarks, which may be others by another lateness, go no further than those that the store's last batch went by, and two
// batches without records follow the last: one brings them there, and one goes by them.
type pace struct {
	ends     map[string]int64 // by source; one that isn't there goes its own way
	last     batch.Txid       // of the batches with records
	setBy    batch.Txid       // the entry before the store's last batch; 0 if there is none
	finishes bool             // this is the last round of the fill, which the batches without records follow
}

// paceBatches is how many batches a pace adds.
const paceBatches = 2

// paceOf returns the pace of the sources that have a watermark, but for those that are retimed; nil if there are none.
func (r *run) paceOf(ctx context.Context, retimed []string, name func(txid batch.Txid, source string) string) (*pace, error) {
	p := &pace{ends: map[string]int64{}}
	// A batch goes by what the entry before it left. Commands carry watermarks on, and close nothing.
	for txid, behindBatch := r.last, false; txid >= r.first; txid-- {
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
				if at, ok := left[s.ID]; ok && !slices.Contains(retimed, s.ID) {
					p.ends[s.ID] = at
				}
			}
		}
		if behindBatch {
			p.lower(left)
			p.setBy = txid
			break
		}
		behindBatch = !reset
		if behindBatch && txid == 1 {
			p.lower(nil)
		}
	}
	if len(p.ends) == 0 {
		return nil, nil
	}
	return p, nil
}

// lower takes the ends back to earlier watermarks.
func (p *pace) lower(to map[string]int64) {
	for source, end := range p.ends { // order: each source by itself
		if at, ok := to[source]; ok {
			p.ends[source] = min(end, at)
		} else {
			p.ends[source] = txstate.NoTime
		}
	}
}

// watermark is exec.Config.Watermark.
func (p *pace) watermark(txid batch.Txid, source string, own int64) int64 {
	end, ok := p.ends[source]
	hasRecords := !p.finishes || txid <= p.last
	if !ok || hasRecords && own < end {
		return own
	}
	return end
}

// behind yields the entries, and the batches that follow them, which have the clock of the last batch.
func (p *pace) behind(entries iter.Seq2[txstate.Entry, error]) iter.Seq2[txstate.Entry, error] {
	return func(yield func(txstate.Entry, error) bool) {
		var next txstate.Entry
		for e, err := range entries {
			next.Txid, next.Attempt = e.Txid, e.Attempt
			if !e.Reset {
				next.Time, next.Seed, next.Idle = e.Time, e.Seed, e.Idle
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
