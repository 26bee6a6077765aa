package vecop

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/stages"
	"github.com/tridentd/tridentd/internal/op/decode"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/op/stored"
	"github.com/tridentd/tridentd/internal/plan"
)

// replicaOf describes the table of a rel.Latest that is replicated.
func (c compiler) replicaOf(x *stages.Operator) *replica.Table {
	l, format := x.Node.(*rel.Latest), c.format(x.Feeders[0].Scan)
	columns := func(fields []types.Field) (all []replica.Column) {
		for _, f := range fields {
			all = append(all, replica.Column{
				Name: f.Name, Type: decode.PostgresType(format, f.Name, f.Type.Type),
				NewParser: func(mem *vec.Arena) replica.Parser { return decode.PostgresText(format, f.Name, f.Type.Type, mem) },
				NewUnlimited: func(mem *vec.Arena) replica.Parser {
					return decode.PostgresUnlimited(format, f.Name, f.Type.Type, mem)
				},
			})
		}
		return all
	}
	table := &replica.Table{Name: l.State.Name, Slot: x.Slot, Values: columns(l.Values), KeepsUnfit: x.Feeders[0].Scan.FailsViews}
	if !l.Duplicates {
		table.Key = columns(l.Key)
	}
	return table
}

// replicate completes a source that is received. The only step of its stage is its table.
func (c compiler) replicate(src *plan.Source, s *stages.Stage, g *stages.Graph) {
	x := s.Steps[0].To

	c.replicaOf(x).Describe(src)
	src.Received.Readers = readersOf(x, g)
}

// readersOf returns plan.Received.Readers of a table.
func readersOf(table *stages.Operator, g *stages.Graph) map[string][]string {
	byOperator := map[*stages.Operator][]string{}
	var reach func(x *stages.Operator, columns []string)
	reach = func(x *stages.Operator, columns []string) {
		known, visited := byOperator[x]
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, columns))))
		if visited && len(all) == len(known) {
			return
		}
		byOperator[x] = all
		for _, lookup := range g.Operators {
			if lookup.In == x {
				reach(lookup, all)
			}
		}
		if x == table || x.Next == nil {
			return
		}
		for step := range x.Next.All() {
			if step.To != nil {
				reach(step.To, all)
			}
		}
	}
	namesOf := func(ids []rel.ColumnID) (names []string) {
		for _, c := range table.Results {
			if slices.Contains(ids, c.ID) {
				names = append(names, c.Name)
			}
		}
		return names
	}
	var follow func(steps []*stages.Step, used []string)
	follow = func(steps []*stages.Step, used []string) {
		for _, step := range steps {
			used := slices.Concat(used, namesOf(step.Uses().All()))
			if step.To != nil {
				reach(step.To, used)
			}
			follow(step.Next, used)
		}
	}
	reach(table, namesOf(rel.IDs(table.Results)))
	if table.Next != nil {
		follow(table.Next.Steps, nil)
	}
	readers := map[string][]string{}
	for x, columns := range byOperator { // order: a map is made
		for _, s := range stored.Of(x).All() {
			readers[s.Name] = columns
		}
	}
	return readers
}
