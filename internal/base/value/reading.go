package value

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Reading says whether the codecs of one pipeline call lone unmarshalers: those of values that were written by their
// fields. That depends on the pipeline's store, which is opened long after the codecs have been made. So they share a
// Reading, which is chosen before they decode anything.
//
// A nil or zero Reading reads such values by their fields. It is safe for concurrent use.
type Reading struct {
	calls   atomic.Bool
	matters atomic.Bool

	mu    sync.Mutex // guards fixed, and changes to calls
	fixed bool
}

// CallsUnmarshalers reports whether lone unmarshalers are called.
func (r *Reading) CallsUnmarshalers() bool { return r != nil && r.calls.Load() }

// Matters reports whether any codec with the Reading has a lone unmarshaler.
func (r *Reading) Matters() bool { return r != nil && r.matters.Load() }

// Choose sets the result of CallsUnmarshalers. It returns false if the other one has been fixed.
func (r *Reading) Choose(callsUnmarshalers bool) bool {
	if r == nil {
		return true
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.fixed {
		r.calls.Store(callsUnmarshalers)
	}
	return r.calls.Load() == callsUnmarshalers
}

// Fix makes the choice final. Call it before computing a batch, so that the use of another store cannot change results.
func (r *Reading) Fix() {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.fixed = true
}

// With returns a codec that decodes as the reading says. r may be nil. Call it before From.
func (r *Row[T]) With(reading *Reading) *Row[T] {
	if r == nil || !r.dependsOn(reading) {
		return r
	}
	other := *r
	other.layout = r.with(reading)
	return &other
}

// With is like Row.With.
func (r *AnyRow) With(reading *Reading) *AnyRow {
	if !r.dependsOn(reading) {
		return r
	}
	return &AnyRow{r.with(reading)}
}

func (l *layout) dependsOn(reading *Reading) bool {
	return reading != nil && l.Traits().Has(SkipsUnmarshaler)
}

func (l *layout) with(reading *Reading) layout {
	reading.matters.Store(true)
	other := *l
	other.fields = slices.Clone(l.fields)
	for i := range other.fields {
		other.fields[i].reading = reading
	}
	return other
}
