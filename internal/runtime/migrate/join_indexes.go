package migrate

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/usage"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/definition"
)

// A shared index (plan.JoinIndex) is filled together with any of its joins. The joins that keep their rows must find the
// same rows in it as before. That is certain only if it is filled from the stored table, and has followed that table
// without a copy. Otherwise the index stays as it is, and the filled joins store both their sides.

// keepingJoinIndexes returns a plan in which the filled joins store both their sides, so that the shared indexes stay
// unchanged. If that is not necessary, it returns the plan of the change.
func (r *resolution) keepingJoinIndexes() (*plan.Plan, error) {
	c := r.change
	isFilled := func(name string) bool { return slices.Contains(r.Filled, name) }
	var leaving []string
	for _, x := range c.Is.JoinIndexes {
		joins := x.Joins()
		exact := r.fromStored && r.correction == nil && !definition.Holds(c.Stored)(plan.RoleInputs.Of(x.State))
		if exact || !isFilled(x.State) || !slices.ContainsFunc(joins, r.Keeps) {
			continue
		}
		if !slices.ContainsFunc(joins, isFilled) {
			return nil, usage.Errorf("%s cannot be rebuilt without the joins that read it: rebuild their views instead",
				phrase.State(x.State))
		}
		leaving = append(leaving, slices.DeleteFunc(joins, r.Keeps)...)
	}
	if len(leaving) == 0 {
		return c.Plan, nil
	}
	choices := c.Plan.Choices
	choices.Joins = plan.JoinLayout{Indexes: c.Was.JoinIndexes, Private: append(leaving, definition.PrivateOperators(&c.Is)...)}
	return c.Plan.Compile(choices)
}
