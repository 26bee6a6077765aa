package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/stamps"
	"github.com/tridentd/tridentd/internal/plan"
)

// stampsExchange returns the exchange that precedes an operator for which stages.Operator.Stamped is set. It completes t.
func stampsExchange(x *stages.Operator, t *stamps.Table) *plan.Exchange {
	t.Name = x.State.Name
	t.Slot = x.Slot
	if ttl := x.State.TTL; ttl != nil {
		t.TTL = ttl.After
	}
	return stamps.NewExchange(t)
}

// sendsStamps reports whether a source feeds such an operator.
func sendsStamps(g *stages.Graph, source string) bool {
	hasSource := func(s *stages.Stage) bool { return slices.Contains(s.Sources, source) }
	return slices.ContainsFunc(g.Operators, func(x *stages.Operator) bool {
		return x.Stamped && slices.ContainsFunc(x.Feeders, hasSource)
	})
}

// appendStampHead appends the head of package stamps for a row of the given record.
func (t *task) appendStampHead(dst []byte, of recordRef, e stamps.Effect) []byte {
	from := t.tc.Partition
	if t.feeder != nil {
		from = t.tc.Batch.Ranges[of.Partition-1].Partition
	}
	return stamps.AppendHead(dst, t.origins.Of(from), of.Timestamp, e)
}
