package windowop

import "github.com/tridentd/tridentd/internal/base/value"

// Nesting implements plan.Nesting.
func (*Join) Nesting() {}

// Nesting implements plan.Nesting.
func (*Session) Nesting() {}

// Nesting implements plan.Nesting.
func (*Count) Nesting() {}

// KeyOfOutput implements plan.Rekeying.
func (*Session) KeyOfOutput(key []byte) []byte { return afterBounds(key) }

// KeyOfOutput implements plan.Rekeying.
func (*Count) KeyOfOutput(key []byte) []byte { return afterBounds(key) }

// afterBounds removes the window's start and end from a key. A malformed key has no row, so its result is irrelevant.
func afterBounds(key []byte) []byte {
	_, key, _ = value.DecodeKey(key)
	_, key, _ = value.DecodeKey(key)
	return key
}
