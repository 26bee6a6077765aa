package decide

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/change/definition"
	"github.com/tridentd/tridentd/internal/change/fillplan"
	"github.com/tridentd/tridentd/internal/plan"
)

// A shared index (plan.JoinIndex) is filled together with any of its joins. The joins that keep their rows must find the
// same rows in it as before. That is certain only if it is filled from the stored table, and has followed that table
// without a copy. Otherwise the index stays as it is, and the filled joins store both their sides.

// keepingJoinIndexes returns a plan in which the filled joins store both their sides, so that the shared indexes stay
// unchanged. If that is not necessary, it returns the plan of the change.
func (d *Decision) keepingJoinIndexes() (*plan.Plan, error) {
	c := d.Change
	var leaving []string
	for _, x := range c.Is.JoinIndexes {
		joins := x.Joins()
		if !d.Fills(x.State) || d.canShare(x.State, joins) {
			continue
		}
		if !slices.ContainsFunc(joins, d.Fills) {
			return nil, cmdline.UsageErrorf("%s cannot be rebuilt without the joins that read it: rebuild their views instead",
				phrase.State(x.State))
		}
		leaving = append(leaving, slices.DeleteFunc(joins, d.Keeps)...)
	}
	if len(leaving) == 0 {
		return c.Plan, nil
	}
	choices := c.Plan.Choices
	choices.Joins = plan.JoinLayout{Indexes: c.Was.JoinIndexes, Private: append(leaving, definition.PrivateOperators(&c.Is)...)}
	return c.Plan.Compile(choices)
}

// canShare reports whether all joins find the rows that they expect in a filled index.
func (d *Decision) canShare(index string, joins []string) bool {
	way := d.Fill.Way(index)
	isFilledOtherwise := func(join string) bool { return d.Fills(join) && d.Fill.Way(join) != way }
	if slices.ContainsFunc(joins, isFilledOtherwise) {
		return false
	}
	hasCopy := definition.Holds(d.Change.Stored)(plan.RoleInputs.Of(index))
	isExact := way == fillplan.FromRows && !hasCopy && len(d.CorrectedTables()) == 0
	return isExact || !slices.ContainsFunc(joins, d.Keeps)
}
