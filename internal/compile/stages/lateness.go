package stages

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// noteLatenessAhead sets Operator.LatenessAhead.
func (g *Graph) noteLatenessAhead() {
	for _, x := range slices.Backward(g.Operators) {
		allowed := x.LatenessAhead
		if a, ok := x.Node.(*rel.Aggregate); ok && a.Windows.ByEventTime() {
			allowed = a.Windows.AllowedLateness
		}
		if x.Late != nil {
			allowed = max(allowed, x.Late.LatenessAhead)
		}
		for _, feeder := range x.Feeders {
			if before := feeder.After; before != nil {
				before.LatenessAhead = max(before.LatenessAhead, allowed)
			}
		}
	}
}

// Lag returns the plan.State.Lag of the operator.
func (x *Operator) Lag() time.Duration {
	switch op := x.Node.(type) {
	case *rel.Dedup:
		if !op.Last && op.State.TTL.ByEventTime() {
			return plan.AddDurations(op.State.TTL.After, x.LatenessAhead)
		}
	case *rel.Join:
		if op.IsInnerInterval() {
			return x.LatenessAhead
		}
	default:
	}
	return 0
}
