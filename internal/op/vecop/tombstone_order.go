package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// markTombstones sets plan.AsOf.Tombstones for each table with a history that can get tombstones.
func (c compiler) markTombstones(g *stages.Graph, p *plan.Plan) {
	for _, x := range g.Operators {
		table, ok := x.Node.(*rel.Latest)
		if !ok || !table.Tombstones || table.Captured || table.Replicated || table.History == 0 {
			continue
		}
		sendsTombstones := func(s *stages.Stage) bool {
			i := slices.Index(g.Sources, s)
			return i >= 0 && !p.Sources[i].ReadsFiles && !c.format(s.Scan).Plain()
		}
		if slices.ContainsFunc(x.Feeders, sendsTombstones) {
			p.Exchanges[x.ChangeSlot()].OwnState().AsOf.Tombstones = true
		}
	}
}
