package exec

import (
	"context"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/emitter/gen"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/logging"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/runtime/catchup"
	"github.com/tridentd/tridentd/internal/runtime/timing"
	"github.com/tridentd/tridentd/txstate"
)

// This file does the I/O for the clocks that package timing holds while their sources catch up.

// openTiming notifies the timing machine that the sources are open, and begins to watch them.
func (p *planner) openTiming(ctx context.Context) (err error) {
	var firedUntil time.Time
	if len(p.awaited) > 0 {
		if firedUntil, err = p.committedClock(ctx); err != nil {
			return err
		}
	}
	p.line.step(timing.Opened{Now: p.cfg.Now(), FiredUntil: firedUntil})
	if ask(p.line, (*timing.Machine).WatchesOutages) {
		p.watchOutages()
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

// warnOfUnreadSource logs that timers have stopped waiting for the source with the given index.
func (e *env) warnOfUnreadSource(source int, now time.Time) {
	logging.Warn(e.log, logging.Warning{
		Subject: "timers after " + phrase.Source(e.plan.Sources[source].ID).Spell(e.plan.Speller()),
		Text: fmt.Sprintf("at %s the source had not been read for %s, so timers in batch time stopped waiting for it",
			now.Format(time.RFC3339), catchup.Patience),
		Remedy: phrase.Of("check the source, and the results of the timers that its unread records would have cancelled"),
	})
}

// endsQuery is a query for the end offsets of a source. It runs in the background, so that it delays no batch.
type endsQuery struct {
	cancel context.CancelFunc
	answer atomic.Pointer[map[batch.Partition]int64]
}

// result returns nil if q is nil or has no answer yet.
func (q *endsQuery) result() *map[batch.Partition]int64 {
	if q == nil {
		return nil
	}
	return q.answer.Load()
}

// queryEnds replaces a source's query with a new one, which is retried until it succeeds or is cancelled. live is as
// for ends.
func (s *sources) queryEnds(source int, live bool) {
	ctx, cancel := context.WithCancel(s.open)
	q := &endsQuery{cancel: cancel}
	s.queries[source] = q
	s.background.Go(func() {
		defer cancel()
		for {
			ends, err := s.currentEnds(ctx, s.emitters[source], live)
			endless := batch.CodeOf(err) == batch.CodeConfiguration
			if err == nil || endless {
				q.answer.Store(&ends)
				s.signal()
				return
			}
			if delay.Sleep(ctx, timing.WatchEvery) != nil {
				return
			}
		}
	})
}

// currentEnds returns the end offsets of the records that a source holds now.
func (s *sources) currentEnds(ctx context.Context, em emitter.Emitter, live bool) (map[batch.Partition]int64, error) {
	for _, in := range s.inboxes {
		if in.Emitter(em.ID()) != nil {
			ends, err := in.Ends(ctx)
			maps.DeleteFunc(ends, func(part batch.Partition, _ int64) bool { return part.Source != em.ID() })
			return ends, err
		}
	}
	if _, generated := em.(*gen.Emitter); !generated {
		return endsOf(ctx, em, live)
	}
	ends := map[batch.Partition]int64{} // the Ends of a generator include its future records
	for _, st := range em.Status() {
		ends[st.Partition] = st.End
	}
	return ends, nil
}
