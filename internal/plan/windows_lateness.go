package plan

import (
	"errors"
	"math"
	"time"

	"github.com/tridentd/tridentd/window"
)

// A window ends when its clock reaches its end, and closes an allowed lateness after that. In between it still takes
// rows. See docs/adr/0080-a-window-ends-before-it-closes.md.

// maxAllowedLateness keeps the closing time of a window representable.
const maxAllowedLateness = 100 * 365 * 24 * time.Hour

// CheckLateness returns why the windows cannot have their AllowedLateness, or nil.
func (w *Windows) CheckLateness() error {
	switch {
	case w.AllowedLateness == 0:
		return nil
	case w.AllowedLateness < 0:
		return errors.New("the allowed lateness is negative")
	case w.AllowedLateness > maxAllowedLateness:
		return errors.New("the allowed lateness is longer than 100 years, so no window could close")
	case !w.ByEventTime():
		return errors.New("an allowed lateness needs windows in event time, because nothing is late for others")
	case w.HidesOpen:
		return errors.New("windows that are hidden while they are open cannot have an allowed lateness")
	}
	return nil
}

// HasLateness reports whether the windows have an allowed lateness. It is false for nil.
func (w *Windows) HasLateness() bool { return w != nil && w.AllowedLateness > 0 }

// TimesResults reports whether the results have an event time. With an allowed lateness they have none, because they can
// change after the windows downstream have closed. It is false for nil.
func (w *Windows) TimesResults() bool { return w.ByEventTime() && !w.HasLateness() }

// Updates returns the Emit for a reader of the updates of an aggregate. w may be nil.
func (w *Windows) Updates() Emit {
	switch {
	case w.HasLateness() && w.Early == nil:
		return EmitUpdates | EmitCloses | EmitOnTime | OmitEarly
	case w.HasLateness() || w.EarlyInterval() > 0:
		return EmitUpdates | EmitCloses | EmitOnTime
	}
	return EmitUpdates
}

// CheckEarly returns why the windows cannot have their Early, or nil.
func (w *Windows) CheckEarly() error {
	switch {
	case w.Early == nil:
		return nil
	case *w.Early < 0:
		return errors.New("the interval of early results is negative")
	case w.Counts():
		return errors.New("early results need tumbling, sliding or session windows")
	case w.HidesOpen:
		return errors.New("windows that are hidden while they are open have no early results")
	}
	return nil
}

// EarlyInterval returns the least time between the early results of a key. It is 0 for nil.
func (w *Windows) EarlyInterval() time.Duration {
	if w == nil || w.Early == nil {
		return 0
	}
	return *w.Early
}

// Closing returns the watermark by which the windows close, given that of their sources. w may be nil.
func (w *Windows) Closing(mark Watermark) Watermark {
	if !w.HasLateness() {
		return mark
	}
	return mark.Less(w.AllowedLateness)
}

// Less returns the watermark that is d earlier. d must not be negative.
func (w Watermark) Less(d time.Duration) Watermark {
	return Watermark(max(int64(w), math.MinInt64+int64(d)) - int64(d))
}

// LatenessNote follows a cause that ends in a watermark from which an allowed lateness has been subtracted.
func LatenessNote(allowed time.Duration) string {
	if allowed <= 0 {
		return ""
	}
	return " (after subtracting the allowed lateness of " + Duration(allowed) + ")"
}

// Omits reports whether results with a timing are left out.
func (e Emit) Omits(t window.Timing) bool { return t == window.Early && e&OmitEarly != 0 }

// ClosedCause is Watermark.ClosedCause for a result of Closing.
func (w *Windows) ClosedCause(mark Watermark, start, at int64) string {
	return mark.ClosedCause(start, at) + LatenessNote(w.AllowedLateness)
}

// AddDurations adds two durations that are not negative, up to the longest one.
func AddDurations(a, b time.Duration) time.Duration { return min(a, math.MaxInt64-b) + b }
