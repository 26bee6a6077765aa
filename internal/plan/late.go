package plan

import (
	"fmt"
	"time"

	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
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

// ReportsLate reports whether a row that is late for an exchange is rejected. A fill does not judge the rows of the
// exchanges that it leaves alone.
func (tc *TaskContext) ReportsLate(exchange int) bool {
	return tc.Fill == nil || !tc.Fill.Skipped[tc.Fill.Exchanges[exchange].Name]
}

// Delay returns how far the watermark is past an event time.
func (w Watermark) Delay(at int64) time.Duration { return time.Unix(0, int64(w)).Sub(time.Unix(0, at)) }

// ExtendsLateVersions reports whether a row with the given delay belongs in tc.LateVersions.
func (tc *TaskContext) ExtendsLateVersions(delay time.Duration) bool {
	known := tc.LateVersions
	return !tc.Silent && (len(known) == 0 || delay < known[0].Delay || delay > known[1].Delay)
}

// NoteLateVersion adds r to tc.LateVersions, if it has the shortest or the longest delay so far. The longest shows which
// lateness is needed, and the shortest whether idleness has made a row late.
func (tc *TaskContext) NoteLateVersion(r *Rejected) {
	switch {
	case !tc.ExtendsLateVersions(r.Delay):
	case len(tc.LateVersions) == 0:
		tc.LateVersions = []Rejected{*r, *r}
	case r.Delay < tc.LateVersions[0].Delay:
		tc.LateVersions[0] = *r
	default:
		tc.LateVersions[1] = *r
	}
}

// Closed reports whether a tumbling or sliding window that ends at end has closed.
func (w Watermark) Closed(end int64) bool { return end <= int64(w) }

// LastClosed returns the start of the last closed window of a row. starts has its windows, the earliest first. A row is
// late if any of them has closed, so that it counts in all its windows or in none.
func (w Watermark) LastClosed(layout *window.Layout, starts []int64) (last int64, isLate bool) {
	for _, start := range starts {
		if !w.Closed(layout.End(start)) {
			break
		}
		last = start
		isLate = true
	}
	return last, isLate
}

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
