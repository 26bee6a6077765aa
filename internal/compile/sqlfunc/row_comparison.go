package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// RowComparison is the condition that one list of values comes before another, as in (a, b) < (c, d).
type RowComparison struct {
	Op              string // < or <=
	Lesser, Greater []*scalar.Expr
}

// AsRowComparison recognizes a comparison of rows, also in the form a < c OR a = c AND b < d. A plain inequality compares
// rows of one value.
func AsRowComparison(e *scalar.Expr) (c RowComparison, ok bool) {
	switch op, l, r, _ := AsComparison(e); {
	case op == "<", op == "<=":
		return RowComparison{op, []*scalar.Expr{l}, []*scalar.Expr{r}}, slices.Contains(orderedKinds, l.Type.Kind)
	case op == ">", op == ">=":
		return AsRowComparison(withOperands(e, r, l, true))
	case e.Op == scalar.If:
		return decidedBy(e.Args[2], e.Args[0], e.Args[1], true)
	case e.Op != scalar.Or:
		return c, false
	}
	for i, tie := range e.Args {
		if tie.Op != scalar.And {
			continue
		}
		for k, equal := range tie.Args {
			if c, ok = decidedBy(e.Args[1-i], equal, tie.Args[1-k], false); ok {
				return c, true
			}
		}
	}
	return c, false
}

// decidedBy returns the comparison in which first decides, and next does if equal says that the operands of first tie.
// skipsTies says that first is not evaluated in that case.
func decidedBy(first, equal, next *scalar.Expr, skipsTies bool) (c RowComparison, ok bool) {
	head, ok := AsRowComparison(first)
	op, l, r, _ := AsComparison(equal)
	if !ok || len(head.Lesser) > 1 || head.Op != "<" && !skipsTies || op != "=" {
		return c, false
	}
	if !Same(l, head.Lesser[0]) {
		l, r = r, l
	}
	if !Same(l, head.Lesser[0]) || !Same(r, head.Greater[0]) {
		return c, false
	}
	c, ok = AsRowComparison(next)
	c.Lesser = slices.Concat(head.Lesser, c.Lesser)
	c.Greater = slices.Concat(head.Greater, c.Greater)
	return c, ok
}

// Keys returns one value for each row. They satisfy Op just where the comparison is true. A null that would decide must
// keep it from being true, so nulls sort last in the lesser row, and first in the greater one.
func (c RowComparison) Keys() (lesser, greater *scalar.Expr) {
	key := func(row []*scalar.Expr, order string) *scalar.Expr {
		orders := strings.Join(slices.Repeat([]string{order}, len(row)), " ")
		return pack.typed(orders, Bytea, append(slices.Clip(row), True())...)
	}
	return key(c.Lesser, "al"), key(c.Greater, "af")
}
