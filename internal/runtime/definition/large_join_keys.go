package definition

import (
	"github.com/tridentd/tridentd/internal/op/join"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// A join by time could overwrite the rows of a large key after it had passed them to a plan.PairTask.
var largeJoinKeys = fault{
	correction: plan.Correction{Name: "large-join-keys", Since: txstate.Semantics7},
	first:      txstate.Semantics3,
	exposed:    joinsByTime,
	marked:     func(d *plan.Definition) *[]string { return &d.MixedJoins },
	warning: "in a join by time, releases 5435f998 to b338e9e1 could mix the rows of keys that each had over 16 KiB " +
		"of waiting rows, and may have computed these",
}

// joinsByTime returns the states of the operators that largeJoinKeys applies to.
func joinsByTime(p *plan.Plan) (states []string) {
	for _, e := range p.Exchanges {
		if e.Process() == nil || e.Next == nil || !join.IsInterval(e.NewOperator()) {
			continue
		}
		if _, takesPairs := e.Next().(plan.PairTask); takesPairs {
			states = append(states, p.Roles().Owner(e.OwnState().Schema.Name))
		}
	}
	return states
}
