package stages

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// noteDownstreamLateness sets Operator.DownstreamLateness.
func (g *Graph) noteDownstreamLateness() {
	for _, x := range slices.Backward(g.Operators) {
		allowed := x.DownstreamLateness
		if a, ok := x.Node.(*rel.Aggregate); ok && a.Windows.ByEventTime() {
			allowed = a.Windows.AllowedLateness
		}
		if x.Late != nil {
			allowed = max(allowed, x.Late.DownstreamLateness)
		}
		for _, feeder := range x.Feeders {
			if before := feeder.After; before != nil {
				before.DownstreamLateness = max(before.DownstreamLateness, allowed)
			}
		}
	}
}

// Lag returns the plan.State.Lag of the operator.
func (x *Operator) Lag() time.Duration {
	switch op := x.Node.(type) {
	case *rel.Dedup:
		if !op.Last && op.State.TTL.ByEventTime() {
			return plan.AddDurations(op.State.TTL.After, x.DownstreamLateness)
		}
	case *rel.Join:
		if op.IsInnerInterval() {
			return x.DownstreamLateness
		}
	default:
	}
	return 0
}
