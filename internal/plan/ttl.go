package plan

import "time"

// TTL says how long after its last change a row expires.
type TTL struct {
	// After is the time to live.
	After time.Duration
	// Clock measures it.
	Clock Clock
}

// ByEventTime reports whether rows expire by their event times. It is false for a nil TTL.
func (t *TTL) ByEventTime() bool { return t != nil && t.Clock == ClockEvent }

// String describes the TTL. The text is part of plan text, so it must not change.
func (t TTL) String() string {
	if t.Clock == ClockBatch {
		return "ttl " + t.After.String() + " of batch time"
	}
	return "ttl " + t.After.String() + " of event time"
}
