package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Direction says how an expression follows a part of it. False is less than true.
type Direction int

// The directions. The product of two is the direction of their composition.
const (
	Falling   Direction = -1 // the expression never grows when the part does
	Unordered Direction = 0
	Rising    Direction = 1 // the expression never shrinks when the part grows
)

// DirectionOf returns how e follows its part x, while the parts that satisfy isFixed keep their values. Unless the result
// is Unordered, e is null just where x or one of those parts is. Stored plans depend on the answer.
func DirectionOf(e, x *scalar.Expr, isFixed func(*scalar.Expr) bool) Direction {
	if Same(e, x) {
		return Rising
	}
	varies := func(arg *scalar.Expr) bool { return !isFixed(arg) }
	i := slices.IndexFunc(e.Args, varies)
	if i < 0 || slices.ContainsFunc(e.Args[i+1:], varies) {
		return Unordered
	}
	return directionIn(e, i) * DirectionOf(e.Args[i], x, isFixed)
}

// directionIn returns how a node follows its operand i.
func directionIn(e *scalar.Expr, i int) Direction {
	ofDifference := Rising
	if i == 1 {
		ofDifference = Falling
	}
	isInexact := func(x *scalar.Expr) bool { return x.Type.Kind != vec.Int && x.Type.Kind != vec.Time } // it may be NaN
	isExact := len(e.Args) == 2 && !slices.ContainsFunc(e.Args, isInexact)
	op, _, _, _ := AsComparison(e)
	switch f := byFunc[e.Func]; {
	case op == ">", op == ">=":
		return ofDifference
	case op == "<", op == "<=":
		return -ofDifference
	case e.Op == scalar.Convert, isIntervalKey(e):
		return Rising
	case f == nil:
	case shifts[e.Func] != 0:
		if _, isFixed := Duration(Value{X: e.Args[1], Type: Interval}); isFixed {
			return Rising
		}
	case f.name == "-" && isExact:
		return ofDifference
	case f.name == "+" && isExact:
		return Rising
	case e.Args[i].Type.Kind != vec.Time:
	case isCastToDate(e), f.name == "date_trunc" && len(e.Args) == 2:
		return Rising
	case f.name == "timezone" && isDate(e.Args[i]): // other times lose their order when the clocks change
		return Rising
	}
	return Unordered
}

// isDate recognizes a cast to date, and the conversion of a table's column of that type.
func isDate(e *scalar.Expr) bool { return isCastToDate(e) || e.Name == Date.Encode() }

// Same is scalar.Expr.Equal without regard to what is known about nulls.
func Same(a, b *scalar.Expr) bool {
	nullable := func(e *scalar.Expr) *scalar.Expr {
		e.Type.Nullable = true
		return e
	}
	return a.Op == b.Op && a.Func == b.Func && a.Rewrite(nullable).Equal(b.Rewrite(nullable))
}

// KeyOfExtreme returns the value that the argument of a min or max is ordered by first.
func KeyOfExtreme(arg *scalar.Expr) *scalar.Expr {
	isEntry := arg.Op == scalar.If && arg.Args[0].Op == scalar.NotNull && arg.Args[1].Func == pack.scalar
	if isEntry { // see extremeEntry
		key := arg.Args[1].Args[0]
		for part := range key.Nodes() {
			if Same(part, arg.Args[0].Args[0]) { // otherwise the test comes from a FILTER
				return key
			}
		}
	}
	return arg
}
