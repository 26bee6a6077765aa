package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// SinksAwaitWatermarks reports whether all output of the sinks waits for a watermark.
func (g *Graph) SinksAwaitWatermarks() bool {
	reached := slices.Clone(g.Sources) // the stages that a record can reach in its own batch
	isReached := map[*Stage]bool{}
	for i := 0; i < len(reached); i++ {
		for step := range reached[i].All() {
			if _, writes := step.Node.(*rel.Write); writes {
				return false
			}
			if x := step.To; x != nil && x.Next != nil && !isReached[x.Next] && !x.awaitsWatermark() {
				isReached[x.Next] = true
				reached = append(reached, x.Next)
			}
		}
	}
	return true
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
