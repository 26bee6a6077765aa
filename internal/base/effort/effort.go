// Package effort counts the work of a computation while it runs, and ends the computation when its context is cancelled.
//
// A [Tally] belongs to one batch or fill, and travels in its context. Each goroutine that works on a stage has a [Meter],
// which counts rows in plain fields. Every few rows the meter checks the context, and less often it updates the tally.
//
// A meter that finds its context cancelled does not return an error. It unwinds the stack to [Meter.Run], as an interrupt
// does in PostgreSQL. So iterators, comparisons and operators need no code for cancellation, and never continue with half
// a scan. Code that counts rows must release locks and snapshots with defer.
package effort

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Usage is what one stage has done so far, together with the stateless steps that follow it. While the stage is active,
// its counts lag by up to a few thousand rows for each goroutine. No result depends on it.
type Usage struct {
	// Stage is an index in the plan's sources, followed by its exchanges and its persists.
	Stage int
	// Active says that the stage is running now.
	Active bool
	// Worked is the elapsed time for which it has been active, on any number of goroutines. See also StopClock.
	Worked time.Duration
	// Records counts the input of a source, and Timers the keys of an operator that were due.
	Records, Timers int64
	// Examined counts the rows that it has received, read from its state, or compared with another row.
	Examined int64
	// Emitted counts the results that it has passed on or retracted.
	Emitted int64
	// Spilled is the number of bytes that the batch has written to disk while the stage was active.
	Spilled int64
	// Key is the key with the most rows in one batch, and KeyRows is the approximate number of those rows. KeyRows is 0
	// if no key has stood out. Key must not be modified.
	Key     []byte
	KeyRows int64
	// Expander is the label of the step that has produced the most rows from the elements of lists. Expanded counts the
	// rows of that step alone, which are part of Examined.
	Expanded int64
	Expander string
}

// Add adds the usage of a concurrent part of the same stage.
func (u *Usage) Add(part Usage) {
	u.Active = u.Active || part.Active
	u.Worked = max(u.Worked, part.Worked)
	u.Records += part.Records
	u.Timers += part.Timers
	u.Examined += part.Examined
	u.Emitted += part.Emitted
	u.Spilled += part.Spilled
	if part.KeyRows > u.KeyRows {
		u.Key, u.KeyRows = part.Key, part.KeyRows
	}
	if part.Expander == u.Expander {
		u.Expanded += part.Expanded
	} else if part.Expanded > u.Expanded {
		u.Expander, u.Expanded = part.Expander, part.Expanded
	}
}

// Rows returns the greater of Examined and Emitted. Equal rows are examined once, but emitted one by one.
func (u Usage) Rows() int64 { return max(u.Examined, u.Emitted) }

// Disk is where a batch spills.
type Disk interface {
	// Written returns the number of bytes so far.
	Written() int64
}

// Tally adds up the meters of one computation. The zero value is ready. It is safe for concurrent use.
type Tally struct {
	mu     sync.Mutex // guards stages and their fields; no other lock is taken under it
	stages []*stage   // in ascending order

	pause func() // see WithPause; may be nil
}

// stage is the part of a Tally for one stage.
type stage struct {
	usage    Usage // excludes the time and the spilled bytes of the current active period
	expanded expansions
	meters   int  // the number of meters that are running
	untimed  bool // see StopClock

	// These record the time and the bytes on disk when the stage last became active.
	since   time.Duration
	disk    Disk
	written int64
}

// expansions counts the rows that steps have produced from lists, by the label of the step.
type expansions map[string]int64

// add adds rows to a step, and returns its total.
func (e *expansions) add(step string, rows int64) int64 {
	if *e == nil {
		*e = expansions{}
	}
	(*e)[step] += rows
	return (*e)[step]
}

var started = time.Now() // clock: no result depends on it

// uptime reads only the monotonic clock, which takes half as long as time.Now.
func uptime() time.Duration {
	return time.Since(started) // clock: no result depends on it
}

type tallyKey struct{}

// With returns a context in which meters count for t.
func With(ctx context.Context, t *Tally) context.Context {
	t.pause, _ = ctx.Value(pauseKey{}).(func())
	return context.WithValue(ctx, tallyKey{}, t)
}

type pauseKey struct{}

// WithPause returns a context for work in the background. If With is applied to it, the tally's meters call pause every
// few hundred rows. pause may wait, and must be safe for concurrent use.
func WithPause(ctx context.Context, pause func()) context.Context {
	return context.WithValue(ctx, pauseKey{}, pause)
}

// Usage returns the usage of the stages that have begun, in ascending order.
func (t *Tally) Usage() []Usage {
	t.mu.Lock()
	defer t.mu.Unlock()
	all := make([]Usage, len(t.stages))
	for i, s := range t.stages {
		all[i] = s.current()
	}
	return all
}

func (s *stage) current() Usage {
	u := s.usage
	if u.Active && !s.untimed {
		u.Worked += uptime() - s.since
	}
	if u.Active {
		u.Spilled += max(s.disk.Written()-s.written, 0)
	}
	return u
}

// StopClock excludes a stage's time from Usage.Worked until resume is called. Call it before the stage begins. It is
// for a stage that runs in the background, and so delays nothing yet.
func StopClock(ctx context.Context, number int) (resume func()) {
	t, _ := ctx.Value(tallyKey{}).(*Tally)
	if t == nil {
		return func() {}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stageOf(number)
	s.untimed = true
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		s.untimed = false
		s.since = uptime()
	}
}

// Restart resets the usage of a stage whose work is about to be repeated. disk is where the repeated work spills.
func Restart(ctx context.Context, number int, disk Disk) {
	t, _ := ctx.Value(tallyKey{}).(*Tally)
	if t == nil {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stageOf(number)
	*s = stage{
		usage: Usage{Stage: number, Active: s.usage.Active}, meters: s.meters,
		since: uptime(), disk: disk, written: disk.Written(),
	}
}

// enter notes that a meter has begun to work on a stage.
func (t *Tally) enter(number int, disk Disk) *stage {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := t.stageOf(number)
	s.meters++
	if s.meters == 1 {
		s.usage.Active = true
		s.since = uptime()
		s.disk, s.written = disk, disk.Written()
	}
	return s
}

// stageOf finds or adds a stage. The stage nearly always belongs at the end of t.stages. The caller holds t.mu.
func (t *Tally) stageOf(number int) *stage {
	at := len(t.stages)
	for at > 0 && t.stages[at-1].usage.Stage >= number {
		at--
	}
	if at == len(t.stages) || t.stages[at].usage.Stage != number {
		t.stages = slices.Insert(t.stages, at, &stage{usage: Usage{Stage: number}})
	}
	return t.stages[at]
}

// leave notes that a meter has ended. The caller holds the tally's lock.
func (s *stage) leave() {
	s.meters--
	if s.meters == 0 {
		s.usage = s.current()
		s.usage.Active = false
	}
}
