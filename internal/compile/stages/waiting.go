package stages

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/plan"
)

// SinksAwaitWatermarks reports whether all output of the sinks waits for a watermark.
func (g *Graph) SinksAwaitWatermarks() bool {
	reached := slices.Clone(g.Sources) // the stages that a record can reach in its own batch
	isReached := map[*Stage]bool{}
	for i := 0; i < len(reached); i++ {
		for step := range reached[i].All() {
			if _, writes := step.Node.(*rel.Write); writes {
				return false
			}
			if x := step.To; x != nil && x.Next != nil && !isReached[x.Next] && !x.awaitsWatermark() {
				isReached[x.Next] = true
				reached = append(reached, x.Next)
			}
		}
	}
	return true
}

// awaitsWatermark reports whether only a watermark releases the operator's results.
func (x *Operator) awaitsWatermark() bool {
	if len(x.TimeSources) == 0 || x.Next == nil || x.Next.Updating() {
		return false
	}
	switch op := x.Node.(type) {
	case *rel.Aggregate:
		return op.Late == nil && op.Emit == plan.EmitCloses
	case *rel.TopN:
		return op.Closes != nil
	case *rel.Over:
		return op.ByEventTime()
	case *rel.Join:
		return !op.Unbounded && (!op.Pairs || !slices.ContainsFunc(x.Next.Steps, x.mayPassPairs))
	default:
		return false
	}
}

// mayPassPairs reports whether the matches of a join may get past a step that reads its results. They cannot if it is a
// filter for a null key, which is how a query asks for the rows without a match. Pairs of null keys, where those match,
// are ignored: they only arrive up to a period later.
func (x *Operator) mayPassPairs(step *Step) bool {
	filter, ok := step.Node.(*rel.Filter)
	return !ok || !x.requiresNullKey(filter.Condition)
}

// requiresNullKey reports whether a condition on the results of a join holds only if the key of a side is null.
func (x *Operator) requiresNullKey(condition *scalar.Expr) bool {
	if condition.Op == scalar.And {
		return slices.ContainsFunc(condition.Args, x.requiresNullKey)
	}
	if condition.Op != scalar.IsNull {
		return false
	}
	field := slices.IndexFunc(x.Node.(*rel.Join).Fields, func(f rel.CarriedField) bool {
		return f.ID == condition.Args[0].Column
	})
	isKey := func(in *rel.Input) bool { return slices.Contains(in.Key, in.Fields[field]) }
	return field >= 0 && slices.ContainsFunc(x.Inputs, isKey)
}
