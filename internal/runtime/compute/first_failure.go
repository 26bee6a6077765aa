package compute

import (
	"math"
	"sync"

	"github.com/tridentd/tridentd/batch"
)

// cancellingAttempts is the number of attempts in which a transient failure cancels the other tasks. In later
// attempts they run to their end, so that a lasting transient failure cannot hide a permanent one.
const cancellingAttempts = 3

// firstFailure collects the failures of numbered parts that run concurrently, and keeps the one with the lowest number.
// To make the reported failure independent of timing, a part's permanent failure may cancel later parts but must let
// earlier ones finish. A transient failure cancels all parts, because the next attempt will find any other failure.
//
// If whole is set, a transient failure cancels no other part, and is reported only if there is no permanent one.
type firstFailure struct {
	whole bool

	mu   sync.Mutex
	at   int // the number of the failed part, or math.MaxInt
	err  error
	kind batch.Kind // the kind of err
	over bool       // a transient failure has cancelled all parts
}

// newFirstFailure returns a firstFailure without a failure.
func newFirstFailure() *firstFailure { return &firstFailure{at: math.MaxInt} }

// firstFailureOf returns a firstFailure for the current attempt of a batch.
func firstFailureOf(b *batch.Batch) *firstFailure {
	f := newFirstFailure()
	f.whole = b.Attempt.N > cancellingAttempts
	return f
}

// Note records the failure of part i. It returns the first part that no longer matters and may be cancelled, with all
// after it.
func (f *firstFailure) Note(i int, err error) (from int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	kind := batch.KindOf(err)
	ahead := i < f.at
	if f.whole && f.err != nil && kind != f.kind {
		ahead = kind == batch.Permanent
	}
	if f.over || !ahead { // the part may have failed only because it was cancelled
		return math.MaxInt
	}
	f.at = i
	f.err = err
	f.kind = kind
	switch {
	case kind == batch.Permanent:
		return i + 1
	case f.whole:
		return math.MaxInt
	}
	f.over = true
	return 0
}

// Matters reports whether part i still has to run.
func (f *firstFailure) Matters(i int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.over && (i < f.at || f.whole && f.kind == batch.Transient)
}

// Err returns the failure to report, or nil. It is called after all parts have ended.
func (f *firstFailure) Err() error { return f.err }
