package stored

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/failing"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// failuresSchema returns the schema of an operator's failure state. Its name is empty if it has none.
func failuresSchema(x *stages.Operator) state.Schema {
	if x.Failures == nil {
		return state.Schema{}
	}
	s := failing.Settings{Stops: x.Failures.Stops}
	_, s.View = x.Node.(*rel.View)
	for _, before := range x.Failures.Upstream {
		s.Upstream = append(s.Upstream, plan.RoleFailures.Of(before.State.Name))
	}
	if x.State == nil { // a sink of changes
		return s.Schema(x.Retractor.Name)
	}
	return s.Schema(x.State.Name)
}
