package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
	"github.com/tridentd/tridentd/window"
)

// slidingFrames is the correction that keeps the values of a large frame out of the next one that is computed.
var slidingFrames = plan.Correction{Name: "sliding-frames", Since: txstate.Semantics6}

// slidesFrames reports whether an operator keeps the values of a frame in an opstate.Scratch.
func slidesFrames(x *stages.Operator) bool {
	switch n := x.Node.(type) {
	case *rel.Over:
		return !n.ByEventTime() && (n.Rows > 0 || n.Range > 0)
	case *rel.Aggregate:
		return x.Retracts && n.Windows != nil && n.Windows.Shape.Kind() == window.OfCount
	default:
		return false
	}
}
