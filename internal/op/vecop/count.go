package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// countedEntry is newEntry, preceded by a step that counts the rows.
func (t *task) countedEntry(at site, s *stages.Step) branch {
	if l, ok := s.Node.(*rel.Latest); ok && l.Captured { // it takes its events from the decoder, and counts them there
		return t.newEntry(at, s)
	}
	if x, ok := s.Node.(*rel.JoinIndex); ok { // it counts a row once for all its inputs
		return branch{newIndexStep(at, s, x)}
	}
	count := &countStep{site: at, slot: s.To.Slot, keys: newKeySampler(at.f, s)}
	count.keyTypes = t.newKeyReporters(s, count.keys.columns)
	return append(branch{count}, t.newEntry(at, s)...)
}

// countStep counts the rows of one path to an operator, samples their keys, and passes them on.
type countStep struct {
	site
	slot     int // of the operator
	keys     keySampler
	keyTypes keyReporters
}

func (s *countStep) run(sel []int32) []int32 {
	s.t.countSent(s.slot, len(sel))
	s.keys.sample(s.t, s.slot, sel)
	s.keyTypes.see(s.t, sel)
	return sel
}

// countSent counts rows that the task sends to the operator with the given slot.
func (t *task) countSent(slot, rows int) {
	t.tc.Rows.Add(plan.SentRows{To: slot, Rows: int64(rows)})
}
