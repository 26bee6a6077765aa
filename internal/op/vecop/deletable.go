package vecop

import (
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// markDeletable sets the Deletable and the Producers of all exchanges. lasts holds the index of each operator's last one.
func markDeletable(g *stages.Graph, all []*plan.Exchange, lasts []int) {
	for i, x := range g.Operators {
		e := all[lasts[i]]
		for _, from := range x.Producers {
			e.Producers = append(e.Producers, from.Name)
		}
		if x.Shared != nil {
			e.Producers = append(e.Producers, x.Shared.Name)
		}
		if groups, columns := x.ShownGroups(); groups != nil && isDeletable(groups) {
			d := all[lasts[groups.Index]].Deletable
			d.Views = append(d.Views, txstate.KeyNames{Of: x.State.Name, Columns: columns})
		}
		if !isDeletable(x) {
			continue
		}
		e.Deletable = &plan.Deletable{State: x.State.Name}
		if x.FiltersDistinct {
			all[lasts[i]-1].Deletable = &plan.Deletable{State: x.State.Name, ByPrefix: true}
		}
	}
}

func isDeletable(x *stages.Operator) bool {
	if x.State == nil || x.Retracted || len(x.Key) == 0 {
		return false
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Windows == nil
	case *rel.Latest:
		return !op.Replicated && !op.Duplicates
	default:
		return false
	}
}
