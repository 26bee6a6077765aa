package exec

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
	"github.com/tridentd/tridentd/txstate"
)

// This file holds the clock of an updater's timers in batch time while its sources catch up: see package catchup.

// stallAfter is how long the pipeline may commit no new input, in addition to the batch interval, before that counts as
// a stall.
const stallAfter = time.Second

// sourceClock is the clock of one of plan.State.AwaitedSources.
type sourceClock struct {
	*catchup.Clock
	source emitter.Emitter
	query  *endsQuery // nil while the clock runs
}

// endsQuery is a query for the end offsets of a source. It runs in the background, so that it delays no batch.
type endsQuery struct {
	cancel context.CancelFunc
	answer atomic.Pointer[map[batch.Partition]int64]
}

// openClocks creates the clocks, which stand where the last batch has left them.
func (p *planner) openClocks(ctx context.Context) error {
	for _, em := range p.sources.emitters {
		awaits := func(st *plan.State) bool { return slices.Contains(st.AwaitedSources, em.ID()) }
		if !slices.ContainsFunc(p.program.Operators, awaits) {
			continue
		}
		at, err := p.committedClock(ctx)
		if err != nil {
			return err
		}
		p.clocks = append(p.clocks, &sourceClock{Clock: catchup.New(at), source: em})
	}
	return nil
}

// committedClock returns the time up to which all timers in batch time have fired, or the zero time in a new store.
// Resets and migrations fire none, so their timestamps count only if the ledger has no batch.
func (p *planner) committedClock(ctx context.Context) (at time.Time, _ error) {
	head, _ := p.line.state()
	for txid := head.Txid; txid > 0; txid-- {
		isReset := false
		for e, err := range p.db().Store().Entries(ctx, txid, txid) {
			if err != nil {
				return at, err
			}
			at = earliestClock(&e)
			isReset = e.Reset
		}
		if !isReset {
			break
		}
	}
	return at, nil
}

// earliestClock returns the earliest clock of any source in a batch. That is right even if they have been renamed since.
func earliestClock(e *txstate.Entry) time.Time {
	at := e.Time.UnixNano()
	for _, c := range e.HeldClocks {
		at = min(at, c.Time)
	}
	return time.Unix(0, at)
}

// chooseHeldClocks lists the clocks that stand in batch b, whose ranges have been chosen.
func (p *planner) chooseHeldClocks(b *batch.Batch) {
	if len(p.clocks) == 0 {
		return
	}
	head, flying := p.line.state()
	stalled := min(b.Time.Sub(head.Clock), b.Time.Sub(p.foundNothing)) > stallAfter+p.plan.Batch.Interval
	if flying == 0 && len(b.Ranges) == 0 {
		p.foundNothing = b.Time
	}
	b.HeldClocks = nil
	for _, c := range p.clocks {
		p.stepClock(c, catchup.Observation{
			Now: b.Time, Stalled: stalled, Paused: p.isPaused(c.source.ID()), Partitions: p.progressOf(c.source, b),
			Received: p.sources.inboxes.progress(c.source.ID()),
		})
		if at, held := c.Held(); held {
			b.HeldClocks = append(b.HeldClocks, batch.HeldClock{Source: c.source.ID(), Time: at.UnixNano()})
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.heldClocks = b.HeldClocks
}

// progressOf returns the progress of a source's partitions, including batch b.
func (p *planner) progressOf(em emitter.Emitter, b *batch.Batch) (all []catchup.Partition) {
	for _, st := range p.withLeftOut(em.Status()) {
		committed, _ := p.line.position(st.Partition)
		_, moves := slices.BinarySearchFunc(b.Ranges, st.Partition, batch.Range.Compare)
		reading := moves || p.cursorOf(st.Partition) > committed.Next
		all = append(all, catchup.Partition{Status: st, Committed: committed.Next, Reading: reading})
	}
	return all
}

// stepClock adds the end offsets to an observation, passes it to a clock, and performs the resulting action.
func (p *planner) stepClock(c *sourceClock, o catchup.Observation) {
	if c.query != nil {
		if ends := c.query.answer.Load(); ends != nil {
			o.Ends = p.aligner().reachable(*ends)
			_, o.Reached = p.line.committedThrough(o.Ends)
		}
	}
	switch c.Step(o) {
	case catchup.Nothing:
	case catchup.QueryEnds:
		c.query = p.queryEnds(c.source)
	case catchup.Warn:
		c.query.cancel()
		logging.Warn(p.log, logging.Warning{
			Subject: "timers after " + phrase.Source(c.source.ID()).Spell(p.plan.Speller()),
			Text: fmt.Sprintf("at %s the source had not been read for %s, so timers in batch time stopped waiting for it",
				o.Now.Format(time.RFC3339), catchup.Patience),
			Remedy: phrase.Of("check the source, and the results of the timers that its unread records would have cancelled"),
		})
	}
	if _, held := c.Held(); !held {
		c.query = nil
	}
}

// queryEnds starts a query, which is retried until it succeeds or is cancelled.
func (p *planner) queryEnds(em emitter.Emitter) *endsQuery {
	ctx, cancel := context.WithCancel(p.sources.open)
	q := &endsQuery{cancel: cancel}
	p.sources.background.Go(func() {
		defer cancel()
		for {
			ends, err := p.currentEnds(ctx, em)
			endless := batch.CodeOf(err) == batch.CodeConfiguration
			if err == nil || endless {
				q.answer.Store(&ends)
				p.sources.signal()
				return
			}
			if delay.Sleep(ctx, watchEvery) != nil {
				return
			}
		}
	})
	return q
}

// currentEnds returns the end offsets of the records that a source holds now.
func (p *planner) currentEnds(ctx context.Context, em emitter.Emitter) (map[batch.Partition]int64, error) {
	for _, in := range p.sources.inboxes {
		if in.Emitter(em.ID()) != nil {
			ends, err := in.Ends(ctx)
			maps.DeleteFunc(ends, func(part batch.Partition, _ int64) bool { return part.Source != em.ID() })
			return ends, err
		}
	}
	if _, generated := em.(*gen.Emitter); !generated {
		return endsOf(ctx, em, !p.cfg.Bounded)
	}
	ends := map[batch.Partition]int64{} // the Ends of a generator include its future records
	for _, st := range em.Status() {
		ends[st.Partition] = st.End
	}
	return ends, nil
}
