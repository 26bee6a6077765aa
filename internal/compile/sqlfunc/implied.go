package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// ImpliedInequalities returns simpler conditions that are true wherever e is, for a join to seek. They can fail where e
// does not. Stored plans depend on the answer.
func ImpliedInequalities(e *scalar.Expr) (implied []*scalar.Expr) {
	if e.Op == scalar.Not && e.Args[0].Op == scalar.Or {
		for _, term := range Disjuncts(e.Args[0]) {
			implied = append(implied, Not(term))
		}
		return implied
	}
	implied = separateDifference(e)
	c, ok := AsRowComparison(e)
	if !ok {
		return implied
	}
	if len(c.Lesser) > 1 {
		c.Op = "<=" // later values decide a tie of the first ones
	}
	for _, low := range limitsOf(c.Lesser[0], "greatest") {
		for _, high := range limitsOf(c.Greater[0], "least") {
			comparison := []*scalar.Expr{Compare(c.Op, low.value, high.value)}
			implied = append(implied, Or(slices.Concat(comparison, low.unless, high.unless)...))
		}
	}
	return implied
}

// operandLimit is a value that can replace an operand of a true inequality, unless one of the conditions holds.
type operandLimit struct {
	value  *scalar.Expr
	unless []*scalar.Expr
}

// maxLimits is how many arguments of greatest or least are considered. The planner weighs all pairs of their comparisons.
const maxLimits = 4

// limitsOf returns the arguments of a call of extreme, which is greatest or least, or the first one of a coalesce. All
// three functions skip nulls. Any other operand is its own limit.
func limitsOf(operand *scalar.Expr, extreme string) (limits []operandLimit) {
	hasOneOrder := slices.Contains([]vec.Kind{vec.Int, vec.Decimal, vec.Time}, operand.Type.Kind) // unlike texts
	var args []*scalar.Expr
	switch f := byFunc[operand.Func]; {
	case operand.Op == scalar.Coalesce:
		args = operand.Args[:1]
	case f != nil && f.name == extreme && hasOneOrder:
		args = operand.Args[:min(len(operand.Args), maxLimits)]
	default:
		return []operandLimit{{value: operand}}
	}
	for _, arg := range args {
		limit := operandLimit{value: arg}
		if arg.Type.Nullable {
			limit.unless = []*scalar.Expr{IsNull(arg)}
		}
		limits = append(limits, limit)
	}
	return limits
}
