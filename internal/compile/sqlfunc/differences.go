package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// separateDifference returns comparisons of a with b that follow from the comparison of a - b, or of its absolute value,
// with a constant. For example, a - b < 5 implies a < b + 5. It takes integers and times, whose arithmetic is exact. The
// results can overflow where e does not.
func separateDifference(e *scalar.Expr) []*scalar.Expr {
	relation, difference, limit, ok := AsComparison(e)
	if !ok || !isConstant(limit) || isNull(limit) {
		return nil
	}
	f := byFunc[difference.Func]
	isAbsolute := f != nil && f.name == "abs" && (relation == "<" || relation == "<=")
	if isAbsolute {
		difference = difference.Args[0]
	}
	a, b, plusLimit := operandsOfDifference(withOperands(e, difference, limit, false))
	if plusLimit == nil {
		return nil
	}
	implied := []*scalar.Expr{withOperands(e, a, plusLimit(b), false)}
	if isAbsolute {
		implied = append(implied, withOperands(e, b, plusLimit(a), false))
	}
	return implied
}

// operandsOfDifference reads a comparison as that of a - b with a constant. plusLimit adds that constant to a or b. It is
// nil for any other comparison.
func operandsOfDifference(e *scalar.Expr) (a, b *scalar.Expr, plusLimit func(*scalar.Expr) *scalar.Expr) {
	if a, b, length, ok := asDifference(e); ok {
		return a, b, func(x *scalar.Expr) *scalar.Expr { return Shift(x, length) }
	}
	difference, limit := e.Args[0], e.Args[1]
	f := byFunc[difference.Func]
	subtracts := f != nil && f.name == "-" && len(f.params) == 2
	if !subtracts || !slices.Contains([]Type{Int2, Int4, Int8}, f.params[0]) || limit.Type.Kind != vec.Int {
		return nil, nil, nil
	}
	return difference.Args[0], difference.Args[1], func(x *scalar.Expr) *scalar.Expr {
		return op("+", Value{X: x, Type: Int8}, Value{X: limit, Type: Int8}).X
	}
}
