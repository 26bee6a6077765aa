package delay

import "time"

// LingerLimit is the longest wait of one batch.
const LingerLimit = 200 * time.Millisecond

// Linger bounds how long a batch waits for more of a backlog: see emitter.Filling. The zero value is ready for use.
type Linger struct {
	since time.Time // zero if no batch is waiting
}

// Waits reports whether a batch should wait. short says that more records for it are being read. wake is called when the
// wait has reached its limit.
func (t *Linger) Waits(short bool, now time.Time, wake func()) bool {
	switch {
	case !short:
	case t.since.IsZero():
		t.since = now
		time.AfterFunc(LingerLimit, wake) // clock: only the choice of ranges depends on it, and the ledger records those
		return true
	case now.Sub(t.since) < LingerLimit:
		return true
	}
	t.since = time.Time{}
	return false
}
