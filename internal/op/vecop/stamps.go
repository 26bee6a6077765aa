package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
)

// stampsExchange returns the exchange that precedes a table for which stages.Operator.Stamped is set.
func stampsExchange(x *stages.Operator, l *rel.Latest) *plan.Exchange {
	t := &stamps.Table{Name: l.State.Name, Slot: x.Slot, HasHistory: l.History > 0}
	if ttl := l.State.TTL; ttl != nil {
		t.TTL = ttl.After
	}
	return stamps.NewExchange(t)
}

// sendsStamps reports whether a stage feeds such a table.
func sendsStamps(s *stages.Stage) bool {
	for step := range s.All() {
		if step.To != nil && step.To.Stamped {
			return true
		}
	}
	return false
}
