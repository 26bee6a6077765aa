package protocol

import (
	"errors"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// A slot that was restored without pending write sets obeys any master, even one that has long been fenced.
func TestMasterDoesNotCallASlotThatIsAhead(t *testing.T) {
	for applied, wantCall := range map[batch.Txid]bool{5: true, 6: false} {
		committed := Ref{5, batch.Attempt{Epoch: 1, N: 1}}
		m := NewMaster(1, 1, committed, Placement{Generation: 1, Seeded: true})
		report := Report{Epoch: 2, Seq: 1, Restored: true, Generation: 1, Master: 1, Applied: applied}
		m.Receive(Envelope{Message: report})
		m.Take()
		m.Call(m.Begin(Ref{6, committed.Attempt}, committed), Compute, [][]byte{{}})
		called := len(m.Take().Send) > 0
		if called != wantCall || errors.Is(m.Conflict(), ErrLedgerBehind) == wantCall {
			t.Errorf("slot at txid %d: called = %t, conflict: %v", applied, called, m.Conflict())
		}
	}
}
