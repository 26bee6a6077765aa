package rules

import "github.com/tridentd/tridentd/internal/compile/rel"

// DropNewValues removes a NewValues node whose input is append-only already. A front end can therefore put one before
// every operator that takes no retractions.
func DropNewValues(p *rel.Plan) *rel.Plan {
	var d rel.Deriver
	return p.Rewrite(func(n rel.Node) rel.Node {
		if v, ok := n.(*rel.NewValues); ok && !d.Of(v.From).Updating() {
			return v.From
		}
		return n
	})
}
