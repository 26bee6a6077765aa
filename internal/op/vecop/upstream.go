package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
)

// linkExchanges sets the plan.Upstream of all exchanges. lasts holds the index of each operator's last one.
func linkExchanges(g *stages.Graph, all []*plan.Exchange, lasts []int) {
	first := 0
	for i, x := range g.Operators {
		inputs := new(plan.Upstream)
		for _, s := range x.Feeders {
			if s.After == nil {
				continue
			}
			from := lasts[s.After.Index]
			inputs.Exchanges = append(inputs.Exchanges, from)
			if s.KeepsKey(x) {
				inputs.SameKey = append(inputs.SameKey, from)
			}
		}
		if x.In != nil && slices.Contains(g.Operators, x.In) { // that of a query is in the pipeline
			inputs.Exchanges = append(inputs.Exchanges, lasts[x.In.Index])
		}
		if x.Shared != nil {
			inputs.Exchanges = append(inputs.Exchanges, lasts[x.Shared.Index])
		}
		plan.Chain(all, first, lasts[i], inputs)
		for relay := x.ChangeSlot(); relay < x.Slot; relay++ { // see updating.Relay
			all[relay+1].Upstream.SameKey = []int{relay}
		}
		if x.Stamped {
			all[x.Slot].Upstream.SameKey = []int{x.Slot - 1}
		}
		first = lasts[i] + 1
	}
}
