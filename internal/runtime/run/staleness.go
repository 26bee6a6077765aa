package run

import (
	"cmp"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/base/staleness"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
)

// stalenessPoll is how often the ends of the sources are compared with the committed positions. That does no I/O.
const stalenessPoll = 500 * time.Millisecond

// Staleness finds out up to which time a run has applied the commits of each source.
type Staleness struct {
	s      *Supervisor
	report atomic.Pointer[staleness.Report]
	// behind has the partitions that have not been committed up to their last known end. Only Watch uses it.
	behind map[batch.Partition]*staleness.Marks
}

// NewStaleness returns the Staleness of a run. It knows nothing until Watch is called.
func NewStaleness(s *Supervisor) *Staleness {
	w := &Staleness{s: s}
	w.report.Store(new(staleness.Report))
	return w
}

// Report returns the latest report. A snapshot taken after this call is at least as fresh as the report says.
func (w *Staleness) Report() staleness.Report { return *w.report.Load() }

// Watch updates the report in the background until stop is called. It continues after the run has ended, because the
// store may still be read.
func (w *Staleness) Watch() (stop func()) {
	stopped := newEvent()
	var watching sync.WaitGroup
	watching.Go(func() {
		for more := true; more; more = expires(stalenessPoll, stopped.c) {
			w.report.Store(w.sample(time.Now()))
		}
	})
	return func() {
		stopped.fire()
		watching.Wait()
	}
}

func (w *Staleness) sample(now time.Time) *staleness.Report {
	c := w.s.health.get()
	if c.role == Standby && !c.ended {
		w.behind = nil
		return new(staleness.Report)
	}
	t := c.term.get()
	p := cmp.Or(t.plan, w.s.Plan())
	before, delay := w.Report(), w.whyDelayed(&c, &t)
	next := &staleness.Report{Sources: map[string]staleness.Source{}, HeldSinks: map[string]string{}}
	if slow := w.s.slowBatch(); slow != nil && (delay == "" || slow.hasCulprit()) {
		next.SlowBatch = slow.cause()
		delay = next.WithSlowBatch(delay)
	}
	for _, s := range p.Sources {
		was := before.Sources[s.ID]
		next.Sources[s.ID] = staleness.Source{Applied: was.Applied, Watched: cmp.Or(was.Watched, now), Cause: delay}
	}
	if t.exec == nil || t.runner == nil || c.ended {
		return next
	}
	for _, s := range p.Sinks {
		if cause := t.exec.WhyHeld(s.Name); cause != "" {
			next.HeldSinks[s.Name] = cause
		}
	}
	w.sampleSources(t.exec, next.Sources, now)
	return next
}

// whyDelayed says why no batch commits, or returns "".
func (w *Staleness) whyDelayed(c *condition, t *termState) string {
	err := cmp.Or(c.result.err, t.fatal.err, c.retrying.err)
	if err == nil && t.runner != nil {
		if stats := t.runner.Stats(); stats.Failing != nil {
			err = stats.Failing.Err
		}
	}
	switch {
	case err != nil:
		return w.s.Plan().Speller().Error(err).Error()
	case c.ended:
		return "the pipeline has ended"
	case w.s.paused.Load():
		return "the pipeline is paused"
	}
	return ""
}

// sampleSources updates the sources of an open executor.
func (w *Staleness) sampleSources(x *exec.Executor, sources map[string]staleness.Source, now time.Time) {
	received := sampleDatabases(x, sources) // first, so that the ends of the emitters cover those times
	behind := map[batch.Partition]*staleness.Marks{}
	for i, em := range x.Emitters() {
		source := sources[em.ID()]
		source.Cause = cmp.Or(source.Cause, x.WhyPaused(em.ID()))
		seen, isDatabase := received[em.ID()]
		applied := now
		if !isDatabase {
			seen = x.ListedAt(i, now)
			applied = seen
		}
		for _, st := range em.Status() {
			if st.Err != nil && source.Condition != staleness.Suspended {
				source.Condition = cmp.Or(source.Condition, staleness.Unavailable)
				source.Cause = w.s.Plan().Speller().Error(st.Err).Error()
			}
			marks := cmp.Or(w.behind[st.Partition], &staleness.Marks{Reached: source.Applied})
			committed, _ := x.CommittedAt(st.Partition)
			if !followPartition(marks, st, committed.Next, seen) {
				behind[st.Partition] = marks
			}
			if marks.Reached.Before(applied) {
				applied = marks.Reached
			}
		}
		if source.Condition == "" && x.IsPausedForLookup(em.ID()) {
			source.Condition = staleness.Stale
			source.Cause = cmp.Or(x.WhyPaused(em.ID()), source.Cause)
		}
		source.Applied = applied
		sources[em.ID()] = source
	}
	w.behind = behind
}

// followPartition records the end offset that a partition had at the time seen, unless seen is zero. It reports whether
// all the recorded end offsets have been committed.
func followPartition(marks *staleness.Marks, st emitter.Status, committed int64, seen time.Time) bool {
	position := uint64(max(committed, 0))
	marks.Advance(position)
	switch {
	case st.Err != nil || seen.IsZero():
	case st.End >= 0:
		marks.Add(uint64(st.End), seen)
	case st.AtEnd:
		marks.Add(position, seen)
	}
	return marks.Advance(position)
}

// sampleDatabases sets the conditions of the tables of databases. It returns the time up to which each has been received,
// which is zero for a table whose rows are not complete.
func sampleDatabases(x *exec.Executor, sources map[string]staleness.Source) map[string]time.Time {
	received := map[string]time.Time{}
	for _, in := range x.Inboxes() {
		status := in.Status()
		for _, t := range in.States() {
			source := sources[t.Name]
			received[t.Name] = time.Time{}
			switch {
			case t.Suspension != nil:
				source.Condition, source.Cause = staleness.Suspended, t.Suspension.Cause
			case t.Load != lifecycle.Loaded:
				source.Condition = staleness.Loading
			case status.Withheld != "":
				source.Condition, source.Cause = staleness.Unavailable, status.Withheld
			default:
				received[t.Name] = status.Complete
			}
			sources[t.Name] = source
		}
	}
	return received
}
