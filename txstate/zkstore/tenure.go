package zkstore

import "time"

// tenure tracks how long a lock can be assumed to be held, by a clock that keeps running while the process is paused.
//
// The servers keep a session for its timeout after they last heard from it. The client knows when it sent a request
// that was answered. The servers received it then or later, so the session lives at least until that time plus the
// timeout. The time of the response proves nothing: it may have waited in a socket while the process was paused.
//
// Invariant: while state is valid or doubtful, no server with a correct clock has expired the session.
type tenure struct {
	timeout   time.Duration // of the session: the least that a server has granted it
	confirmed time.Duration // when the latest answered request was sent
}

// tenancy is the state of a tenure at one moment.
type tenancy uint8

const (
	valid    tenancy = iota // surely held
	doubtful                // held, but a confirmation is overdue, so Pass blocks
	expired                 // another process may hold it
)

const (
	// beatsPerTimeout is how many times per session timeout the lock is confirmed.
	beatsPerTimeout = 6
	// marginParts sets the fraction of a timeout that is reserved as a margin: the servers count in ticks, and a
	// follower reports active sessions to the leader only at the next tick.
	marginParts = 6
)

// confirm records that a request sent at the given time has been answered.
func (t *tenure) confirm(sent time.Duration) { t.confirmed = max(t.confirmed, sent) }

// grant records the session timeout that the current server granted, which may differ from the requested one. The
// recorded value never grows, because the next server may grant less again.
func (t *tenure) grant(timeout time.Duration) {
	if timeout > 0 {
		t.timeout = min(t.timeout, timeout)
	}
}

func (t *tenure) state(now time.Duration) tenancy {
	switch since := now - t.confirmed; {
	case since >= t.limit():
		return expired
	case since >= t.timeout/2:
		return doubtful
	}
	return valid
}

// limit is how long a lock is believed to be held without another confirmation.
func (t *tenure) limit() time.Duration { return t.timeout - t.timeout/marginParts }

// left is the time until the limit; it may be negative.
func (t *tenure) left(now time.Duration) time.Duration { return t.confirmed + t.limit() - now }

// beat is the time between two confirmations.
func (t *tenure) beat() time.Duration { return t.timeout / beatsPerTimeout }
