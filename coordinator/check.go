package coordinator

import (
	"fmt"

	"github.com/tridentd/tridentd/batch"
)

// check panics if cond is false, which means that this package or its caller has broken an invariant.
func check(cond bool, format string, args ...any) {
	if !cond {
		panic("coordinator: " + fmt.Sprintf(format, args...))
	}
}

// verify checks the invariants that hold between two steps. It is cheap, because the number of slots is bounded by
// MaxPending or by the number of recorded batches at the start.
func (m *Machine) verify() {
	check(0 <= m.commit && m.commit <= m.inFlight && m.inFlight <= len(m.slots), "%d to commit, %d in flight, %d known", m.commit, m.inFlight, len(m.slots))
	check(m.inFlight <= m.cfg.MaxPending, "%d in flight, at most %d allowed", m.inFlight, m.cfg.MaxPending)
	last := m.time
	recorded := true
	fixed := true
	for i, s := range m.slots {
		broken := ""
		switch {
		case s.batch.Txid != m.committed+batch.Txid(i)+1:
			broken = "is out of order"
		case (s.phase != PhaseWaiting) != (i < m.inFlight):
			broken = "contradicts the number in flight"
		case (s.phase == PhaseCommitting || s.phase == PhaseUnknown) != (i < m.commit):
			broken = "contradicts the number to commit"
		case s.phase == PhasePlanning && i != m.inFlight-1:
			broken = "is being planned, and a later one has been"
		case s.recorded && (!recorded || !s.fixed):
			broken = "is recorded, but is not settled or follows one that is not recorded"
		case s.fixed && !fixed:
			broken = "has settled ranges, and the one before has not"
		case s.timed() && s.batch.Time.Before(last):
			broken = "has a timestamp before that of the previous batch"
		}
		if broken != "" { // not a call of check, whose arguments would allocate on every step
			panic(fmt.Sprintf("coordinator: txid %d (%s, in slot %d after txid %d, with %d in flight and %d to commit) %s",
				s.batch.Txid, s.phase, i, m.committed, m.inFlight, m.commit, broken))
		}
		if s.timed() {
			last = s.batch.Time
		}
		recorded, fixed = s.recorded, s.fixed
	}
}
