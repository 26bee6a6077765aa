package stored

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/updating"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// InstallEvents makes e the exchange of a rel.Events that has a state.
func InstallEvents(e *plan.Exchange, x *stages.Operator, rows state.Schema) {
	own := upsert.Install(e, rows, upsert.Operator{
		Forgets:   x.Forgets > 0,
		UniqueFor: x.Node.(*rel.Events).UniqueFor,
		Windows: slices.ContainsFunc(x.Producers, func(p *stages.Operator) bool {
			a, ok := p.Node.(*rel.Aggregate)
			return ok && a.Windows != nil
		}),
		AppendOnly: slices.ContainsFunc(x.Entries, func(s *stages.Step) bool { return !s.Rows.Updating() }),
	})
	own.Clock = plan.ClockBatch // for the timers of upsert.Resend
}

// Expiry returns the settings of the Retractor before an operator that has rel.Exchange.Forgets.
func Expiry(x *stages.Operator) updating.Expiry {
	e := updating.Expiry{Retention: x.Forgets, Farewell: updating.Retraction}
	switch {
	case x.State == nil:
		e.Farewell = updating.Nothing
	case x.Retractor.OfEvents:
		e.Farewell = updating.Release
	}
	return e
}

// Copies returns plan.Plan.Copies.
func Copies(g *stages.Graph) (all []plan.Copy) {
	for _, x := range g.Operators {
		if !x.Retracted {
			continue
		}
		states := Of(x)
		c := plan.Copy{Schema: states.Retractor, Owner: states.Rows.Name, Needed: x.NeedsCopy, Kept: x.Retractor != nil}
		if x.Retracts { // an aggregate that does not retract yet has the same results, but no accumulators
			c.Owner = states.Auxiliary.Name
		}
		for _, p := range x.Producers {
			c.Producers = append(c.Producers, p.State.Name)
		}
		slices.Sort(c.Producers)
		all = append(all, c)
	}
	return all
}
