package rules

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/plan"
)

// WriteBlind marks the aggregates whose new values nothing needs within the batch that changes them: they are not
// emitted, looked up, retracted or written to an external store. A batch can then write its partial results without
// reading the stored rows. A query's lookups do not count, because they read only what has committed.
func WriteBlind(p *rel.Plan) *rel.Plan {
	lookedUp := map[string]bool{}
	for _, op := range p.Operators {
		if l, ok := op.(*rel.StateLookup); ok {
			lookedUp[l.In.Base().State.Name] = true
		}
	}
	var d rel.Deriver
	return p.Rewrite(func(n rel.Node) rel.Node {
		if a, ok := n.(*rel.Aggregate); ok && a.State != nil {
			a.Blind = a.Emit != plan.EmitUpdates && !lookedUp[a.State.Name] && !d.Retracts(a) && !a.State.External
		}
		return n
	})
}
