package delay

import (
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Doubling returns a backoff whose pauses begin with first, and double up to limit. They have no jitter, so they are
// the same in every run.
func Doubling(first, limit time.Duration) *backoff.ExponentialBackOff {
	return &backoff.ExponentialBackOff{InitialInterval: min(first, limit), Multiplier: 2, MaxInterval: limit}
}

// Next returns the pause of Doubling that follows previous, or the first one if previous is zero. It is for callers
// that keep the pause as a plain value, such as state machines. The bounds may differ from call to call.
func Next(previous, first, limit time.Duration) time.Duration {
	pauses := Doubling(previous, limit)
	pauses.NextBackOff() // skips previous
	return max(pauses.NextBackOff(), min(first, limit))
}
