package definition

import (
	"github.com/tridentd/tridentd/internal/op/accum"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// Values of one large sliding frame could stay behind and enter the next frame that the batch computed.
var slidingFrames = fault{
	correction: plan.Correction{Name: "sliding-frames", Since: txstate.Semantics6},
	first:      txstate.Semantics4,
	exposed:    withLargeFrames,
	marked:     func(d *plan.Definition) *[]string { return &d.MixedFrames },
	warning: "releases d8447103 and 7e3183f9 could mix the values of sliding frames or count windows that have " +
		"many rows, and may have computed these",
}

// largeFrame is the number of values at which those releases moved some to a temporary index, which had the fault.
const largeFrame = 128

// withLargeFrames returns the states of the operators that slidingFrames applies to.
func withLargeFrames(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if e.Process() == nil {
			continue
		}
		if op, slides := e.NewOperator().(accum.Sliding); slides && op.KeptInFrame() >= largeFrame {
			states = append(states, p.Roles().Owner(e.OwnState().Schema.Name))
		}
	}
	return states
}
