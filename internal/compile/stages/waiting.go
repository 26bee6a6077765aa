package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// SinksAwaitWatermarks reports whether all output of the sinks waits for a watermark.
func (g *Graph) SinksAwaitWatermarks() bool { return !slices.ContainsFunc(g.Sources, writesAtOnce) }

// writesAtOnce reports whether a row of a stage can reach a sink in the batch that has it. s may be nil.
func writesAtOnce(s *Stage) bool {
	if s == nil {
		return false
	}
	for step := range s.All() {
		_, writes := step.Node.(*rel.Write)
		if writes || step.To != nil && !step.To.awaitsWatermark() && writesAtOnce(step.To.Next) {
			return true
		}
	}
	return false
}

// awaitsWatermark reports whether only a watermark releases the operator's results.
func (x *Operator) awaitsWatermark() bool {
	if len(x.TimeSources) == 0 || x.Next == nil || x.Next.Updating() {
		return false
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Late == nil && op.Emit == plan.EmitCloses
	case *rel.TopN:
		return op.Closes != nil
	case *rel.Over:
		return op.ByEventTime()
	case *rel.Join:
		return !op.Pairs && !op.Unbounded
	default:
		return false
	}
}
