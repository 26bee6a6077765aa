package pipeline

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/op/stored"
)

// reads returns plan.Definition.Reads. It is valid after Optimize.
func (b *Binder) reads() map[string][]string {
	reads := map[string][]string{}
	nearest := map[rel.Operator][]string{} // the states from which an operator's results come
	position := make(map[rel.Operator]int, len(b.Written.Operators))
	for i, op := range b.Written.Operators {
		position[op] = i
	}
	var visit func(n rel.Node) []string
	visit = func(n rel.Node) []string {
		for step, ok := n.(rel.RowStep); ok; step, ok = n.(rel.RowStep) {
			n = step.Own().From
		}
		op, _ := n.(rel.Operator)
		i, isOperator := position[op]
		if known, seen := nearest[op]; seen || !isOperator {
			return known
		}
		var inputs []string
		if lookup, ok := op.(*rel.StateLookup); ok {
			inputs = append(inputs, visit(lookup.In)...)
		}
		for _, in := range op.Base().Inputs {
			inputs = append(inputs, visit(in.From)...)
		}
		slices.Sort(inputs)
		nearest[op] = slices.Compact(inputs)
		if own := stored.Of(b.Stages.Operators[i]).All(); len(own) > 0 {
			reads[own[0].Name] = nearest[op]
			nearest[op] = []string{own[0].Name}
		}
		return nearest[op]
	}
	for _, op := range b.Written.Operators {
		visit(op)
	}
	return reads
}
