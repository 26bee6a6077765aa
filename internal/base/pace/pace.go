// Package pace decides when new input starts a batch, and when a source that has caught up fetches again.
//
// A small batch or fetch costs nearly as much with one record as with a hundred. A steady stream therefore gets a
// rhythm: its sources rest until a common tick, and one batch follows that. While someone reads the results, batches are
// only kept a few milliseconds apart. A backlog, a lone record and a command do not wait.
// docs/adr/0045-group-commit.md gives the reasons.
package pace

import (
	"context"
	"sync"
	"time"
)

// attention is how long after a read another one is expected.
const attention = time.Second

func clock() time.Time {
	return time.Now() // clock: only the choice of ranges depends on it, and the ledger records those
}

// Config sets the times between batches.
type Config struct {
	// Period is the time between the batches of a steady stream that nobody reads, and the longest rest of a source.
	// With zero, there is no rhythm.
	Period time.Duration
	// Interval is the least time between batches, which the caller enforces. If it is set, no input is held back, and
	// the sources rest until shortly before the next batch may start.
	Interval time.Duration
}

// Pacer paces one pipeline. Its zero value is ready for use, and it is safe for concurrent use.
//
// The runner calls Begin, Step, Started, Processed and End. Sources call Rest and Behind, and readers Attend.
type Pacer struct {
	mu sync.Mutex // guards all fields; a leaf
	run

	readers   int
	readUntil time.Time
	nextRead  chan struct{} // closed by the next read; nil while nobody waits for that
}

// run is the state between Begin and End.
type run struct {
	interval time.Duration
	changed  chan struct{}
	spacer   spacer
	rhythm   rhythm

	pending  bool      // there is input that has not been admitted
	admitAt  time.Time // when the spacer admits it
	hurried  bool
	lastAt   time.Time // when the latest batch started
	frequent int       // the number of small batches in a row that were less than a period apart
}

// Verdict is the result of Step.
type Verdict struct {
	// Admit says that the next batch should be planned now.
	Admit bool
	// Wait is the time after which Step must be called again, or zero.
	Wait time.Duration
	// Listen says that new input requires a call of Step. Otherwise it is enough to report it with the next call.
	Listen bool
}

// Begin starts a run. Step must be called whenever the returned channel receives.
func (p *Pacer) Begin(cfg Config) <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.run = run{interval: cfg.Interval, changed: make(chan struct{}, 1)}
	period := cfg.Period
	if cfg.Interval > 0 {
		period = min(period, cfg.Interval)
	}
	if period >= shortestPeriod {
		p.rhythm.period = period
	}
	return p.changed
}

// End ends a run, and wakes the sources.
func (p *Pacer) End() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.rhythm.stop()
}

// Step decides about waiting input. arrived says that a source has reported input since the last call, and busy that a
// planned batch is in flight.
func (p *Pacer) Step(arrived, busy bool) Verdict {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := clock()
	if arrived && !p.pending {
		p.pending = true
		p.admitAt = now.Add(p.spacer.arrived(now, busy))
	}
	p.rhythm.heard = p.rhythm.heard || arrived
	isTurn := p.rhythm.advance(now)
	if isTurn {
		p.rhythm.next(now, p.interval == 0)
		p.frequent = 0
		p.rhythm.tickBy(now, p.fetchBy())
	}
	hasRhythm := p.rhythm.stage != off
	isSpaced := !hasRhythm && !now.Before(p.admitAt)
	v := Verdict{Admit: p.hurried || isTurn || p.pending && (isSpaced || p.interval > 0)}
	if v.Admit {
		p.pending, p.hurried = false, false
	}
	switch {
	case hasRhythm:
		v.Wait = p.rhythm.stageEnd.Sub(now)
	case p.pending:
		v.Wait = p.admitAt.Sub(now)
	}
	v.Listen = v.Wait == 0 || p.interval > 0
	return v
}

// fetchBy returns when the sources must fetch for the first batch that the interval allows.
func (p *Pacer) fetchBy() time.Time { return p.lastAt.Add(p.interval - p.rhythm.gatherFor()) }

// Started notes that a batch with a number of records has been planned.
func (p *Pacer) Started(records int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now := clock()
	r := &p.rhythm
	p.spacer.started(now, records)
	p.frequent++
	if records >= manyRecords || now.Sub(p.lastAt) >= r.period {
		p.frequent = 0
	}
	p.lastAt = now
	switch {
	case r.period == 0:
	case p.interval > 0:
		r.begin(now, false)
		r.tickBy(now, p.fetchBy())
		p.notify()
	case r.stage == off && p.looksSteady(now):
		r.begin(now, true)
		p.notify()
	case r.stage != off && r.hadBatch && records >= manyRecords: // one batch has not been enough
		p.stopRhythm()
	}
	r.hadBatch = true
}

// looksSteady reports whether a rhythm is worth a trial.
func (p *Pacer) looksSteady(now time.Time) bool {
	return !p.isRead(now) && p.frequent >= streamBatches && p.spacer.streaming > 0 && !now.Before(p.rhythm.retryAt)
}

// Processed notes how long a batch took to compute.
func (p *Pacer) Processed(took time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.spacer.processing = took
}

// Hurry has the next batch planned at once, for a reason other than new input.
func (p *Pacer) Hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.hurried = true
	p.notify()
}

// Attend suspends the rhythm for a reader, until a second after done is called.
func (p *Pacer) Attend() (done func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.readers++
	p.noteRead()
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.readers--
		p.noteRead()
	})
}

// NoteRead suspends the rhythm for a second.
func (p *Pacer) NoteRead() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.noteRead()
}

func (p *Pacer) noteRead() {
	p.readUntil = clock().Add(attention)
	if p.nextRead != nil {
		close(p.nextRead)
		p.nextRead = nil
	}
	if p.interval == 0 {
		p.stopRhythm()
	}
}

func (p *Pacer) isRead(now time.Time) bool { return p.readers > 0 || now.Before(p.readUntil) }

// Rest implements emitter.Pacer.
func (p *Pacer) Rest(ctx context.Context) bool {
	woken := p.beginRest()
	if woken == nil {
		return false
	}
	select {
	case <-woken:
	case <-ctx.Done():
	}
	return true
}

// beginRest returns nil if there is no rhythm.
func (p *Pacer) beginRest() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rhythm.stage == off {
		return nil
	}
	woken := p.rhythm.rest()
	if p.rhythm.hasGathered() {
		p.notify()
	}
	return woken
}

// Behind implements emitter.Pacer. A source that has just been woken may need several fetches for a period's records.
func (p *Pacer) Behind() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rhythm.stage != gathering && p.rhythm.stage != checking {
		p.stopRhythm()
	}
}

// FetchedAt returns the time up to which the sources have looked for records. Without a rhythm, that is now.
func (p *Pacer) FetchedAt(now time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.rhythm.stage != off && p.rhythm.fetchedAt.Before(now) {
		return p.rhythm.fetchedAt
	}
	return now
}

func (p *Pacer) stopRhythm() {
	if p.rhythm.stage != off {
		p.rhythm.stop()
		p.frequent = 0
		p.notify()
	}
}

func (p *Pacer) notify() {
	select {
	case p.changed <- struct{}{}:
	default:
	}
}
