package continuity

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/rel"
)

// The sum of integers is an integer, and that of bigints is a decimal. So a wider column can change how a join, a ranking
// or a window function stores its rows, although their values stay the same.

// widened returns plan.Layout.Widened for two operators that store the same terms. ok is false if the stored rows would
// need another conversion, or one that the operator does not support.
func (c *comparison) widened(was, is rel.Operator) (positions [2][]int, ok bool) {
	for side := range positions {
		before, after := c.was.storedKinds(was, side), c.is.storedKinds(is, side)
		if len(before) != len(after) {
			return positions, false
		}
		for i := range before {
			if before[i] == vec.Int && after[i] == vec.Decimal {
				positions[side] = append(positions[side], i)
			} else if before[i] != after[i] {
				return positions, false
			}
		}
	}
	if len(positions[0])+len(positions[1]) == 0 {
		return positions, true
	}
	stored := combine("", slices.Concat(c.is.resultsOf(is), c.is.keysOf(is))...)
	return positions, canWiden(was, is) && slices.Equal(c.was.kindsOf(stored), c.is.kindsOf(stored))
}

// storedKinds returns the kinds of the values in a stored row of one side.
func (v *version) storedKinds(op rel.Operator, side int) (kinds []vec.Kind) {
	s, storesRows := op.(rel.Shuffler)
	at := slices.IndexFunc(op.Base().Inputs, func(in *rel.Input) bool { return in.Side == side })
	if !storesRows || at < 0 {
		return nil
	}
	for _, id := range op.Base().Inputs[at].Order {
		kinds = append(kinds, v.kinds[id])
	}
	if o, isOver := op.(*rel.Over); isOver {
		if len(kinds) == 0 { // it is ordered by event time
			kinds = append(kinds, vec.Time)
		}
		for _, f := range o.Values {
			kinds = append(kinds, []vec.Kind{f.Arg, f.By}[:f.Call().Args]...)
		}
	}
	for _, i := range s.Shuffled().Carried(side) {
		kinds = append(kinds, s.Shuffled().Fields[i].Type.Kind)
	}
	return kinds
}

// canWiden reports whether package change/relayout can convert the integers in the rows of an operator.
func canWiden(was, is rel.Operator) bool {
	switch is := is.(type) {
	case *rel.Join:
		return is.Limits == nil && is.Shared == nil && !is.MatchesTimes() && is.State.TTL == nil
	case *rel.TopN:
		return is.Ranking == rel.RowNumber && !is.Spaced
	case *rel.Over:
		return slices.EqualFunc(was.(*rel.Over).Calls(), is.Calls(), func(before, after aggfunc.Call) bool {
			return !after.NeedsPosition() && (before == after || after.Func == aggfunc.Sum || after.LooksBack)
		})
	default:
		return false
	}
}
