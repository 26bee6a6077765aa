package lifecycle

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/delay"
)

const (
	// restFactor is the pause after a failed attempt to fill, as a multiple of that attempt's duration. It limits
	// attempts to a tenth of the time.
	restFactor = 9
	// The pause after an operator's failed try doubles between these limits. It matters for tries that fail quickly.
	firstTryPause = time.Second
	maxTryPause   = 30 * time.Second
	// A suspension is a relapse if the operator has healed within relapseWindow. Each healing replaces a base snapshot, so
	// the pause before the first try doubles between these limits.
	relapseWindow     = 6 * time.Hour
	firstRelapsePause = 10 * time.Second
	maxRelapsePause   = time.Hour
)

// Healing decides when the suspended operators of views are filled again, one at a time. The zero value is ready to
// use.
type Healing struct {
	operators []healingOperator
	trying    string // the operator whose try is running, or ""
	began     time.Time
	restUntil time.Time
}

// healingOperator is an operator that is suspended, or was recently.
type healingOperator struct {
	name         string
	healed       time.Time // zero while it is suspended
	due          time.Time
	urgent       bool // its next try does not wait for the pause that restFactor sets
	patience     float64
	tryPause     time.Duration
	relapsePause time.Duration
}

// Try asks for a fill of an operator, whose timeout is multiplied by Patience.
type Try struct {
	Operator string
	Patience float64
}

// Outcome is how a Try has ended.
type Outcome uint8

// The outcomes.
const (
	TryHealed   Outcome = iota
	TryTimedOut         // the operator has exceeded its timeout
	TryFailed           // the try has failed for any other reason
	TryYielded          // a reload has interrupted the try
)

// Relapse says that the first try for an operator is delayed, because it has been suspended again.
type Relapse struct {
	Operator string
	Pause    time.Duration
}

// Observe updates the machine with the operators that are now suspended, and returns those that have relapsed. It must
// not be called while a try is running.
func (h *Healing) Observe(now time.Time, suspended []string) (relapses []Relapse) {
	h.operators = slices.DeleteFunc(h.operators, func(o healingOperator) bool {
		if o.healed.IsZero() {
			return !slices.Contains(suspended, o.name) // an edit has removed or filled it
		}
		return now.Sub(o.healed) > relapseWindow
	})
	for _, name := range suspended {
		switch o := h.find(name); {
		case o == nil:
			h.operators = append(h.operators, healingOperator{name: name, due: now, urgent: true, patience: 1})
		case !o.healed.IsZero():
			o.healed = time.Time{}
			o.relapsePause = delay.Next(o.relapsePause, firstRelapsePause, maxRelapsePause)
			o.due = now.Add(o.relapsePause)
			relapses = append(relapses, Relapse{Operator: name, Pause: o.relapsePause})
		}
	}
	return relapses
}

// Hurry makes a try for each suspended operator due, because a user has asked for that. It must not be called while a
// try is running.
func (h *Healing) Hurry(now time.Time) {
	for i := range h.operators {
		if o := &h.operators[i]; o.healed.IsZero() {
			o.due = now
			o.urgent = true
		}
	}
}

// Begin returns the try that has been due for longest, if there is one. The caller reports its end to End.
func (h *Healing) Begin(now time.Time) (_ Try, ok bool) {
	var next *healingOperator
	for i := range h.operators {
		o := &h.operators[i]
		isDue := o.healed.IsZero() && !now.Before(h.dueOf(o))
		if isDue && (next == nil || o.due.Before(next.due)) {
			next = o
		}
	}
	if next == nil {
		return Try{}, false
	}
	h.trying = next.name
	h.began = now
	return Try{Operator: next.name, Patience: next.patience}, true
}

// End takes the outcome of the running try. After a failure it returns the least time until the next one.
func (h *Healing) End(now time.Time, outcome Outcome) (pause time.Duration) {
	o := h.find(h.trying)
	h.trying = ""
	if outcome == TryYielded {
		return 0
	}
	o.urgent = false
	if outcome == TryHealed {
		o.healed = now
		o.tryPause = 0
		o.patience = 1
		return 0
	}
	if outcome == TryTimedOut {
		o.patience *= 2
	}
	o.tryPause = delay.Next(o.tryPause, firstTryPause, maxTryPause)
	o.due = now.Add(o.tryPause)
	if rested := now.Add(restFactor * now.Sub(h.began)); rested.After(h.restUntil) {
		h.restUntil = rested
	}
	return h.dueOf(o).Sub(now)
}

func (h *Healing) dueOf(o *healingOperator) time.Time {
	if o.urgent || o.due.After(h.restUntil) {
		return o.due
	}
	return h.restUntil
}

func (h *Healing) find(name string) *healingOperator {
	if i := slices.IndexFunc(h.operators, func(o healingOperator) bool { return o.name == name }); i >= 0 {
		return &h.operators[i]
	}
	return nil
}
