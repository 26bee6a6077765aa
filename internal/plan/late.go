package plan

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/txstate"
)

// This file holds the rules for late rows. The causes that it returns are stored in the state _rejected and
// in dead letters. They may be reworded (docs/adr/0014).

// Watermark is the event time, in nanoseconds, against which one batch judges whether a row is late.
type Watermark int64

// NoWatermark is the watermark before any event time has been seen. No row is late by it.
const NoWatermark = Watermark(txstate.NoTime)

// Watermark returns the lowest watermark that the previous batch left for the given sources, which are indices in
// Plan.Sources. It returns NoWatermark if there are no sources.
func (tc *TaskContext) Watermark(sources []int) Watermark {
	return lowestWatermark(tc.Watermarks, sources)
}

func lowestWatermark(marks []int64, sources []int) Watermark {
	if len(sources) == 0 {
		return NoWatermark
	}
	mark := marks[sources[0]]
	for _, i := range sources[1:] {
		mark = min(mark, marks[i])
	}
	return Watermark(mark)
}

// Delay returns how far the watermark is past an event time.
func (w Watermark) Delay(at int64) time.Duration { return time.Unix(0, int64(w)).Sub(time.Unix(0, at)) }

// ExtendsPartlyLate reports whether a row with the given delay belongs in tc.PartlyLate.
func (tc *TaskContext) ExtendsPartlyLate(delay time.Duration) bool {
	known := tc.PartlyLate
	return !tc.Silent && (len(known) == 0 || delay < known[0].Delay || delay > known[1].Delay)
}

// NotePartlyLate adds r to tc.PartlyLate, if it has the shortest or the longest delay so far. The longest shows which
// lateness is needed, and the shortest whether idleness has made a row late.
func (tc *TaskContext) NotePartlyLate(r *Rejected) {
	switch {
	case !tc.ExtendsPartlyLate(r.Delay):
	case len(tc.PartlyLate) == 0:
		tc.PartlyLate = []Rejected{*r, *r}
	case r.Delay < tc.PartlyLate[0].Delay:
		tc.PartlyLate[0] = *r
	default:
		tc.PartlyLate[1] = *r
	}
}

// PartlyLateWarning counts one row that has missed some of the sliding windows of a step. Such a row is not rejected.
func PartlyLateWarning(step string) Warning {
	return Warning{
		Subject: step + ", partly late rows",
		Text:    "rows have missed the earlier of their sliding windows, which had closed, and count only in the later ones",
		Remedy:  "raise the lateness of their source, or give the windows an allowed lateness",
		Count:   1,
	}
}

// Closed reports whether a tumbling or sliding window that ends at end has closed. A row is late if all its windows
// have.
func (w Watermark) Closed(end int64) bool { return end <= int64(w) }

// ClosedCause is the cause of a late row with event time at, which has missed the window that begins at start.
func (w Watermark) ClosedCause(start, at int64) string {
	return fmt.Sprintf("the window that began at %s had closed: event time %s, watermark %s",
		TimeText(start), TimeText(at), TimeText(int64(w)))
}

// Passed reports whether a row with event time at is behind the watermark.
func (w Watermark) Passed(at int64) bool { return at < int64(w) }

// PassedCause is the cause of a row that is late for an interval join.
func (w Watermark) PassedCause(at int64) string {
	return fmt.Sprintf("event time %s lies before the watermark %s", TimeText(at), TimeText(int64(w)))
}

// ForgottenCause is the cause of a row that is late for a deduplication whose clock is w.
func (w Watermark) ForgottenCause(at int64) string {
	return fmt.Sprintf("its event time is %s, and records before %s can no longer be checked for duplicates",
		TimeText(at), TimeText(int64(w)))
}

// EventTimeStep is the step label of rows that are rejected because of their event time.
const EventTimeStep = "event time"

// TimeText formats nanoseconds since 1970 as they appear in the cause of a rejected row.
func TimeText(ns int64) string { return time.Unix(0, ns).UTC().Format(time.RFC3339Nano) }
