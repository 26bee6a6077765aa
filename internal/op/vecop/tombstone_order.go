package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// declareTombstoneOrder declares plan.TombstoneOrder if a table can get tombstones, and sets plan.AsOf.Tombstones for
// each such table with a history.
func (c compiler) declareTombstoneOrder(g *stages.Graph, p *plan.Plan) {
	for _, x := range g.Operators {
		table, ok := x.Node.(*rel.Latest)
		if !ok || !table.Tombstones || table.Captured || table.Replicated {
			continue
		}
		sendsTombstones := func(s *stages.Stage) bool {
			i := slices.Index(g.Sources, s)
			return i >= 0 && !p.Sources[i].ReadsFiles && !c.format(s.Scan).Plain()
		}
		if !slices.ContainsFunc(x.Feeders, sendsTombstones) {
			continue
		}
		p.Correct(plan.TombstoneOrder)
		if table.History > 0 {
			p.Exchanges[x.ChangeSlot()].OwnState().AsOf.Tombstones = true
		}
	}
}
