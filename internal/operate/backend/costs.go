package backend

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/query"
	"github.com/tridentd/tridentd/internal/runtime/run"
	"github.com/tridentd/tridentd/internal/server"
)

// ownersOf returns OperatorStats.Owners.
func ownersOf(o *plan.Outline, op *run.Operator) []string {
	if o != nil && op.Kind == run.KindSource {
		return []string{op.Stage}
	}
	x := o.InternalOf(op.Stage)
	if x == nil {
		return nil
	}
	// A relation is declared after those that it reads.
	var owners []string
	needs := map[string]bool{}
	for _, r := range o.Relations {
		inherited := slices.ContainsFunc(r.Reads, func(name string) bool { return needs[name] })
		served := slices.Contains(x.Serves, r.Name)
		if served && !inherited {
			owners = append(owners, r.Name)
		}
		needs[r.Name] = served || inherited
	}
	return owners
}

// CostsOf divides the operators among their owners. The one that has taken the most time comes first.
func CostsOf(operators []server.OperatorStats) []query.Cost {
	var all []query.Cost
	position := map[string]int{}
	for i := range operators {
		op := &operators[i]
		for _, owner := range op.Owners {
			if _, ok := position[owner]; !ok {
				position[owner] = len(all)
				all = append(all, query.Cost{Name: owner})
			}
			charge(&all[position[owner]], op)
		}
	}
	slices.SortStableFunc(all, func(a, b query.Cost) int { return cmp.Compare(b.Time, a.Time) })
	return all
}

// charge adds one owner's part of an operator to its cost.
func charge(c *query.Cost, op *server.OperatorStats) {
	owners := len(op.Owners)
	took := time.Duration(op.ProcessorSeconds * float64(time.Second) / float64(owners))
	var bytes int64
	if op.DiskBytes != nil {
		bytes = *op.DiskBytes / int64(owners)
	}
	c.Time += took
	c.Bytes += bytes
	if owners == 1 {
		return
	}
	c.SharedTime += took
	c.SharedBytes += bytes
	for _, other := range op.Owners {
		if at, found := slices.BinarySearch(c.SharedWith, other); !found && other != c.Name {
			c.SharedWith = slices.Insert(c.SharedWith, at, other)
		}
	}
}

// costs is query.SQLOptions.Costs.
func (b *Backend) costs(ctx context.Context) (all []query.Cost) {
	switch {
	case b.askMaster(ctx, reportCosts, &all):
		return all
	case b.IsStandby():
		return nil
	}
	return CostsOf(b.Operators(ctx))
}
