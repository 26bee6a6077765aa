package keyedwindow

import (
	"math"

	"github.com/tridentd/tridentd/internal/op/opstate"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/window"
)

// Timings decides the Row.Timing of the sessions of one key in one batch, which it knows by their ends. Both operators of
// sessions use it.
type Timings struct {
	// NextEnd is the earliest end of a session that had not ended when the key was last processed, or math.MaxInt64. An
	// operator stores it if it has an allowed lateness.
	NextEnd int64

	emit          plan.Emit
	now, lateness int64
	changed       map[int64]bool // the sessions that have changed in this batch, and have ended or may be owed
}

// NoneSent is the Timings.NextEnd of an operator without plan.EmitOnTime. If an edit adds that, all sessions are due.
const NoneSent = math.MinInt64 + 1

// Begin starts a key. The operator then sets NextEnd, if it has stored one.
func (t *Timings) Begin(emit plan.Emit, now, lateness int64) {
	*t = Timings{NextEnd: math.MaxInt64, emit: emit, now: now, lateness: lateness}
}

// ToStore returns the next NextEnd, given the earliest end of a session that has not ended.
func (t *Timings) ToStore(end int64) int64 {
	if t.emit&plan.EmitOnTime == 0 {
		return NoneSent
	}
	return end
}

// WakeFor returns the timer for a NextEnd, or math.MaxInt64.
func WakeFor(nextEnd int64) int64 {
	if nextEnd == NoneSent {
		return math.MaxInt64
	}
	return nextEnd
}

// Closes reports whether the session closes in this batch.
func (t *Timings) Closes(end int64) bool { return opstate.Plus(end, t.lateness) <= t.now }

// OfChange returns the timing of a session that has changed. isSent is false if it gets no Update.
func (t *Timings) OfChange(end int64) (_ window.Timing, isSent bool) {
	switch {
	case t.emit&plan.EmitOnTime == 0:
		if t.MayHaveUnsent() {
			t.noteChange(end)
		}
		return 0, true
	case end > t.now:
		return window.Early, !t.emit.Omits(window.Early)
	}
	t.noteChange(end)
	if end >= t.NextEnd {
		return window.OnTime, !t.Closes(end)
	}
	return window.Corrected, !t.Closes(end)
}

func (t *Timings) noteChange(end int64) {
	if t.changed == nil {
		t.changed = map[int64]bool{}
	}
	t.changed[end] = true
}

// MayHaveUnsent reports whether the operator emits each change, but has had an allowed lateness when it last processed the key.
// The sessions from NextEnd on may then not have been emitted.
func (t *Timings) MayHaveUnsent() bool {
	return t.emit&(plan.EmitUpdates|plan.EmitOnTime) == plan.EmitUpdates && t.NextEnd != math.MaxInt64
}

// IsUnsent reports whether such a session needs an Update although it has not changed. OfChange must have been called for
// those that have.
func (t *Timings) IsUnsent(end int64) bool { return !t.changed[end] }

// IsDue reports whether a session has ended in this batch, and gets an Update on time although it has not changed.
// OfChange must have been called for those that have.
func (t *Timings) IsDue(end int64) bool {
	return t.emit&plan.EmitOnTime != 0 && t.NextEnd <= end && end <= t.now && !t.Closes(end) && !t.changed[end]
}

// OfClosing returns the timing of a session that closes.
func (t *Timings) OfClosing(end int64) window.Timing {
	wasSent := t.lateness > 0 && end < t.NextEnd && !t.changed[end]
	if t.emit&plan.EmitOnTime == 0 || wasSent {
		return 0
	}
	return window.Final
}
