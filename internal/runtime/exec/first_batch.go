package exec

import (
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/align"
	"github.com/tridentd/tridentd/txstate"
)

// The first batch of a pipeline has input from every source that has some. Sources fetch in the background, so without
// that rule a view could be computed over a table that only looks empty, and divide by its count. The rule applies again
// after a table has been added. Sinks also wait for the rest of such a table: see held_sinks.go.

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

// firstBatch says which batch counts as the first. The zero value is that of a new pipeline.
type firstBatch struct {
	after       batch.Txid      // the txid that precedes it
	read        map[string]bool // the sources that earlier batches have read
	totalsExist bool            // earlier batches or a migration have given each total its row
}

// findFirstBatch makes the next batch count as the first if a source has been added, if a total has no row yet, or if
// that batch corrects the sinks after a migration.
func (p *planner) findFirstBatch(ctx context.Context, saved []txstate.SavedPosition) error {
	head, _ := p.line.state()
	if head.Txid == 0 {
		return nil
	}
	read := map[string]bool{}
	for _, at := range saved {
		if at.Txid > 0 {
			read[at.Source] = true
		}
	}
	added := slices.ContainsFunc(p.plan.Sources, func(s *plan.Source) bool { return !read[s.ID] })
	lacksTotal, err := p.lacksTotal(ctx, added)
	if err != nil {
		return err
	}
	correctsSinks := false
	for last, err := range p.db().Store().Entries(ctx, head.Txid, head.Txid) {
		if err != nil {
			return err
		}
		correctsSinks = len(last.Migrated) > 0 && len(p.plan.Sinks) > 0
	}
	if added || lacksTotal || correctsSinks {
		p.firstBatch = firstBatch{after: head.Txid, read: read, totalsExist: !lacksTotal}
	}
	return nil
}

// lacksTotal reports whether a total has no row yet, because its table has been added. The master of a cluster cannot
// read the slots yet, and assumes so whenever a source has been added.
func (p *planner) lacksTotal(ctx context.Context, addedSource bool) (bool, error) {
	if p.remote != nil {
		return addedSource, nil
	}
	for _, e := range p.plan.Exchanges {
		if e.Total == nil || !e.Total.Eager {
			continue
		}
		rows, err := p.db().State(e.Rows().Schema.Name)
		if err != nil {
			return false, err
		}
		if _, exists, err := rows.Get(ctx, e.Total.Key); err != nil || !exists {
			return true, err
		}
	}
	return false, nil
}

// waitsForFirstInput reports whether b is the first batch, and must wait for a source to fetch its first records.
func (p *planner) waitsForFirstInput(ctx context.Context, b *batch.Batch) bool {
	runsOnlyWithInput := b.Txid == 1 && len(p.sources.emitters) == 1 && !p.plan.StartsWithoutInput()
	if b.Txid != p.firstBatch.after+1 || runsOnlyWithInput {
		return false
	}
	for _, em := range p.sources.emitters {
		if p.sources.inboxes.emitter(em.ID()) != nil { // the batch already includes the table's initial copy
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

// firstRecheck returns when to check again whether the batch after committed must wait, or zero if it does not wait.
func (p *planner) firstRecheck(committed batch.Txid) time.Time {
	if committed != p.firstBatch.after {
		return time.Time{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.first.recheck
}

// waitsForFirstTransaction reports whether b is the first batch, and must wait for the rest of a source transaction that
// is still being fetched. The groups have chosen their ranges.
func (p *planner) waitsForFirstTransaction(b *batch.Batch) bool {
	if b.Txid != p.firstBatch.after+1 {
		return false
	}
	if slices.ContainsFunc(p.groups, (*align.Group).FoundServer) {
		return true
	}
	for _, em := range p.sources.emitters {
		incomplete := slices.ContainsFunc(p.groups, func(g *align.Group) bool {
			reason, _ := g.Waits()
			return reason != "" && g.Has(em.ID())
		})
		if incomplete && slices.ContainsFunc(em.Status(), isFetching) {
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
// cannot be read counts only if its source is new, and totals or the rows of a migrated sink would be computed without it.
func (p *planner) mayHaveInput(ctx context.Context, em emitter.Emitter) bool {
	addedForSinks := p.firstBatch.after > 0 && len(p.plan.Sinks) > 0
	needed := !p.firstBatch.read[em.ID()] && (p.plan.StartsWithoutInput() || addedForSinks)
	failing := false
	for _, s := range em.Status() {
		unread := s.End > p.cursorOf(s.Partition) || s.End < 0 && !s.AtEnd
		if unread && (s.Err == nil || needed) {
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
