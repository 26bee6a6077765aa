package sqlquery

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// callsOf returns the function that adds the parts of an aggregate function. They are shared with those of other
// functions, unless the statement is one of plan.Choices.Separate.
func (g *grouping) callsOf(a *sqlfunc.Aggregate) func(algebra.Call, types.Type) *expr {
	if g.defining == nil || !g.defining.Separate {
		return g.call
	}
	if !slices.ContainsFunc(g.owners, a.Equal) {
		g.owners = append(g.owners, a)
	}
	owner := slices.IndexFunc(g.owners, a.Equal) + 1
	return func(c algebra.Call, t types.Type) *expr {
		c.Owner = owner
		return g.call(c, t)
	}
}
