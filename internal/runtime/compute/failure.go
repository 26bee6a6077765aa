package compute

import (
	"cmp"
	"math"
	"sync"

	"github.com/tridentd/tridentd/batch"
)

// Whole calls f, and panics if f ends its goroutine. Otherwise a user's function that calls runtime.Goexit would leave
// part of a batch undone without an error, and the batch would commit.
func Whole(f func()) {
	why := any("exec: a function of the pipeline has ended its goroutine (runtime.Goexit, as t.Fatal does); nothing of the batch was applied")
	defer func() {
		if why != nil {
			panic(cmp.Or(recover(), why))
		}
	}()
	f()
	why = nil
}

// patience is the number of attempts in which a transient failure cancels the other tasks. In later attempts they run
// to their end, so that a lasting transient failure cannot hide a permanent one.
const patience = 3

// firstFailure keeps, of the failures of concurrent parts, that of the first part in their order. To make the reported
// failure independent of timing, a part's permanent failure may cancel later parts but must let earlier ones finish. A
// transient failure cancels all parts: the next attempt finds any other failure.
//
// If whole is set, a transient failure cancels no other part, and is reported only if there is no permanent one.
type firstFailure struct {
	whole bool

	mu   sync.Mutex
	at   int // math.MaxInt: none yet
	err  error
	kind batch.Kind // of err
	over bool       // a transient failure has ended all
}

func newFirstFailure() *firstFailure { return &firstFailure{at: math.MaxInt} }

// firstFailureOf is for the parts of an attempt of a batch.
func firstFailureOf(b *batch.Batch) *firstFailure {
	f := newFirstFailure()
	f.whole = b.Attempt.N > patience
	return f
}

// note records the failure of part i. It returns the first part that no longer matters and may be cancelled, with all
// after it.
func (f *firstFailure) note(i int, err error) (from int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	kind := batch.KindOf(err)
	ahead := i < f.at
	if f.whole && f.err != nil && kind != f.kind {
		ahead = kind == batch.Permanent
	}
	if f.over || !ahead { // it may have failed for being cut off
		return math.MaxInt
	}
	f.at, f.err, f.kind = i, err, kind
	switch {
	case kind == batch.Permanent:
		return i + 1
	case f.whole:
		return math.MaxInt
	}
	f.over = true
	return 0
}

// matters reports whether part i still has to run.
func (f *firstFailure) matters(i int) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.over && (i < f.at || f.whole && f.kind == batch.Transient)
}

// first returns the failure to report, or nil. It is called after all parts have ended.
func (f *firstFailure) first() error { return f.err }
