// Package staleness lets a reader know how far behind its sources an answer is.
//
// The staleness of a source is the time since the pipeline last knew that it had applied all the source's commits. A
// running pipeline publishes a Report. A server puts a Reader into the context of each request, and whatever reads the
// rows calls Reader.Check with the sources that they depend on.
package staleness

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// WarnAfter is the staleness from which a reader gets a warning.
const WarnAfter = 30 * time.Second

// Report is what a process knows about its sources and sinks. It is immutable. The zero value knows nothing.
type Report struct {
	Sources map[string]Source
	// HeldSinks says why each held sink gets no rows.
	HeldSinks map[string]string
	// SlowBatch describes the batch that all sources wait for, if it takes long.
	SlowBatch string
	Drift     Drift `json:"-"`
}

// WithSlowBatch adds SlowBatch to another cause of a delay. Either may be empty.
func (r Report) WithSlowBatch(cause string) string {
	if cause == "" || r.SlowBatch == "" {
		return cause + r.SlowBatch
	}
	return cause + "; " + r.SlowBatch
}

// Source describes one source.
type Source struct {
	// Applied is a time up to which all its commits have been applied. It is zero if none is known.
	Applied time.Time
	// Watched is when the process began to find that out. It is zero if the process does not read the source.
	Watched time.Time
	// Condition is empty while the source is being followed. Cause explains it, or a delay.
	Condition Condition
	Cause     string
}

// Condition is the status of a source or of what depends on it.
type Condition string

// The conditions.
const (
	Current     Condition = "current"
	Stale       Condition = "stale"
	Drifted     Condition = "drifted"
	Unknown     Condition = "unknown"
	Loading     Condition = "loading"
	Unavailable Condition = "unavailable"
	Suspended   Condition = "suspended"
	Failed      Condition = "failed"
	Held        Condition = "held"
)

// Measure is the staleness of the stalest of some sources.
type Measure struct {
	Source string
	// Age is only a lower bound unless Known is set.
	Age   time.Duration
	Known bool
	Cause string
}

// Measure returns the staleness of rows that depend on some sources.
func (r Report) Measure(sources []string, now time.Time) Measure {
	worst, allKnown := Measure{}, true
	for i, name := range sources {
		s := r.Sources[name]
		m := Measure{Source: name, Known: !s.Applied.IsZero(), Cause: s.Cause}
		switch {
		case m.Known:
			m.Age = max(now.Sub(s.Applied), 0)
		case s.Watched.IsZero():
			m.Cause = "this process does not read the sources"
		default:
			m.Age = max(now.Sub(s.Watched), 0)
		}
		allKnown = allKnown && m.Known
		if i == 0 || m.outranks(worst) {
			worst = m
		}
	}
	worst.Known = allKnown
	return worst
}

// outranks reports whether a reader should hear of m rather than of other.
func (m Measure) outranks(other Measure) bool {
	if m.Known != other.Known && max(m.Age, other.Age) < WarnAfter {
		return !m.Known
	}
	return m.Age > other.Age
}

// Condition returns Current, Stale or Unknown.
func (m Measure) Condition() Condition {
	switch {
	case m.Age >= WarnAfter:
		return Stale
	case m.Known:
		return Current
	}
	return Unknown
}

// String describes the staleness for a warning or an error.
func (m Measure) String() string {
	age := m.Age.Round(time.Millisecond)
	if age >= WarnAfter {
		age = age.Round(time.Second)
	}
	var text string
	switch {
	case m.Known:
		text = fmt.Sprintf("the rows may lack the last %s of changes to %s", age, m.Source)
	case m.Condition() == Stale:
		text = fmt.Sprintf("the rows may lack the last %s or more of changes to %s", age, m.Source)
	default:
		text = "it is not known whether the rows have the latest changes to " + m.Source
	}
	if m.Cause != "" {
		text += ": " + m.Cause
	}
	return text
}

// Reader is one request or statement. It is used by one goroutine at a time.
type Reader struct {
	// Report was taken before the reader's snapshot, at the time At.
	Report Report
	At     time.Time
	// Limit is the greatest staleness that the reader accepts; 0 for any. It may be DefaultLimit until Report is set.
	Limit time.Duration
	// CaughtUp says that the reader has waited for the sources, which Report may not show yet.
	CaughtUp bool
	// Rewound says that the snapshot is from before a suspension, so that all its rows are as old as that source.
	Rewound bool
	// Observe, if set, is called with the staleness of an accepted answer, before its first row.
	Observe func(Measure)
	// Warn, if set, is called with other warnings about that answer.
	Warn func(text string)
}

// DefaultLimit stands for the limit that the pipeline's file sets.
const DefaultLimit time.Duration = -1

type readerKey struct{}

// NewContext returns a context that carries a reader.
func NewContext(ctx context.Context, r *Reader) context.Context {
	return context.WithValue(ctx, readerKey{}, r)
}

// FromContext returns the reader of a context. Without one, it returns a reader that knows nothing and accepts anything.
func FromContext(ctx context.Context) *Reader {
	if r, ok := ctx.Value(readerKey{}).(*Reader); ok {
		return r
	}
	return new(Reader)
}

// Check fails with batch.CodeStale unless the reader accepts rows that depend on some sources. removed names the
// states being read that are no longer in the pipeline. Nothing updates those, so their staleness is unknown.
func (r *Reader) Check(sources []string, removed ...string) error {
	if r.Limit > 0 && len(removed) > 0 {
		return batch.NewError(batch.Transient, batch.CodeStale, "query",
			fmt.Errorf("max_staleness is %s, and %s is no longer in the pipeline, so its rows are not up to date",
				r.Limit, removed[0]),
			"add it to the pipeline again, or set the limit to 0 to read its last rows")
	}
	if r.CaughtUp {
		return nil
	}
	if r.Rewound && len(sources) > 0 {
		for name, s := range r.Report.Sources { // order: only the stalest counts
			if s.Condition == Suspended {
				sources = append(slices.Clip(sources), name)
			}
		}
	}
	m := r.Report.Measure(sources, r.At)
	m.Known = m.Known && len(removed) == 0
	if r.Limit > 0 && (!m.Known || m.Age > r.Limit) {
		return batch.NewError(batch.Transient, batch.CodeStale, "query", fmt.Errorf("max_staleness is %s, and %s", r.Limit, m),
			"retry, read from the source itself, or raise the limit; tridentd.sources shows the status of each source")
	}
	if r.Observe != nil {
		r.Observe(m)
	}
	return nil
}
