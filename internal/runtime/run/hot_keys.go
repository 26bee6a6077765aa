package run

import (
	"github.com/tridentd/tridentd/internal/base/hotkey"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// HotKey is a key that has a large fraction of an operator's recent rows.
type HotKey struct {
	hotkey.Finding
	Columns []state.Column
}

// HotKeys has the hot keys of a plan, by index in exec.Profile.Stages.
type HotKeys map[int]HotKey

// HotKeys returns the hot keys of the current term. It has none unless that term runs the plan p.
func (s *Supervisor) HotKeys(p *plan.Plan) HotKeys {
	x := s.health.get().term.get().exec
	if x == nil || x.Profile().Plan != p {
		return nil
	}
	all := HotKeys{}
	for exchange, f := range x.HotKeys() {
		all[len(p.Sources)+exchange] = HotKey{Finding: f, Columns: p.Exchanges[exchange].KeyColumns}
	}
	return all
}

// Of returns the hot key of an operator, whose rows may go to one of its helpers first.
func (all HotKeys) Of(op *Operator) (_ HotKey, found bool) {
	for stage := op.First; stage <= op.Last; stage++ {
		if k, ok := all[stage]; ok {
			return k, true
		}
	}
	return HotKey{}, false
}
