package exec

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/runtime/align"
)

// The first batch of a pipeline has input from every source that has some. Sources fetch in the background, so without
// that rule a view could be computed over a table that only looks empty, and divide by its count.

const (
	// maxFirstWait limits how long the first batch waits for a source, so that one which is stuck does not block the
	// others.
	maxFirstWait = 30 * time.Second
	// firstRecheck is how often the waiting batch checks the sources, which do not signal every change of their status.
	firstRecheck = 50 * time.Millisecond
)

// firstWait is the wait of the first batch. The zero value is a batch that has not waited.
type firstWait struct {
	since   time.Time // when it began
	recheck time.Time // zero unless the batch is waiting
	expired bool
}

// findNewTotals makes the next batch count as the first if a total has no row yet, because its table has been added.
func (p *planner) findNewTotals(ctx context.Context) error {
	for _, e := range p.plan.Exchanges {
		if e.Total == nil || !e.Total.Eager || p.remote != nil {
			continue
		}
		rows, err := p.db().State(e.Rows().Schema.Name)
		if err != nil {
			return err
		}
		if _, exists, err := rows.Get(ctx, e.Total.Key); err != nil || !exists {
			head, _ := p.line.state()
			p.beforeFirst = head.Txid
			return err
		}
	}
	return nil
}

// waitsForFirstInput reports whether b is the first batch, and must wait for a source to fetch its first records.
func (p *planner) waitsForFirstInput(ctx context.Context, b *batch.Batch) bool {
	runsOnlyWithInput := len(p.sources.emitters) == 1 && !p.plan.StartsWithoutInput()
	if b.Txid != p.beforeFirst+1 || runsOnlyWithInput {
		return false
	}
	for _, em := range p.sources.emitters {
		if p.sources.inboxes.emitter(em.ID()) != nil { // the batch has its load
			continue
		}
		if !p.waitsForLoading(em.ID()) && !p.hasFetched(em) && p.mayHaveInput(ctx, em) {
			return p.delayFirstBatch(b, em.ID())
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.first.recheck = time.Time{}
	return false
}

// waitsForFirstTransaction reports whether b is the first batch, and must wait for the rest of a source transaction that
// is still being fetched. The groups have chosen their ranges.
func (p *planner) waitsForFirstTransaction(b *batch.Batch) bool {
	if b.Txid != p.beforeFirst+1 {
		return false
	}
	for _, em := range p.sources.emitters {
		heldBack := slices.ContainsFunc(p.groups, func(g *align.Group) bool {
			reason, _ := g.Waits()
			return reason != "" && g.Has(em.ID())
		})
		if heldBack && slices.ContainsFunc(em.Status(), isFetching) {
			return p.delayFirstBatch(b, em.ID())
		}
	}
	return false
}

func isFetching(s emitter.Status) bool { return !s.AtEnd && !s.Dormant && s.Err == nil }

// hasFetched reports whether a source can plan a range.
func (p *planner) hasFetched(em emitter.Emitter) bool {
	return slices.ContainsFunc(em.Partitions(), func(part batch.Partition) bool {
		_, ok := em.Plan(part, p.cursorOf(part), emitter.Limit{Records: 1})
		return ok
	})
}

// mayHaveInput reports whether a source that has fetched nothing has records, or does not know yet. A partition that
// cannot be read counts only if the pipeline has totals, which would be computed without it.
func (p *planner) mayHaveInput(ctx context.Context, em emitter.Emitter) bool {
	failing := false
	for _, s := range em.Status() {
		unread := s.End > p.cursorOf(s.Partition) || s.End < 0 && !s.AtEnd
		if unread && (s.Err == nil || p.plan.StartsWithoutInput()) {
			return true
		}
		failing = failing || s.Err != nil
	}
	if !p.cfg.Bounded || failing {
		return false
	}
	// In a bounded run, a last line without a line end is a record too. The run's own query of the ends reports an error.
	ends, _ := em.Ends(ctx)
	return slices.ContainsFunc(em.Partitions(), func(part batch.Partition) bool { return ends[part] > p.cursorOf(part) })
}

// delayFirstBatch makes the first batch wait for a source. It returns false once the batch has waited too long.
func (p *planner) delayFirstBatch(b *batch.Batch, source string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	w := &p.first
	if w.since.IsZero() {
		w.since = b.Time
	}
	if b.Time.Sub(w.since) < maxFirstWait {
		w.recheck = b.Time.Add(firstRecheck)
		return true
	}
	if !w.expired {
		p.log.Warn("the first batch no longer waits for a source whose records have not arrived",
			"source", source, "waited", maxFirstWait)
	}
	w.recheck, w.expired = time.Time{}, true
	return false
}
