package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Conjuncts returns the operands of a tree of ANDs, in order. The constant true has none.
func Conjuncts(e *scalar.Expr) []*scalar.Expr { return operands(nil, e, scalar.And, True()) }

// Disjuncts returns the operands of a tree of ORs, in order. The constant false has none.
func Disjuncts(e *scalar.Expr) []*scalar.Expr { return operands(nil, e, scalar.Or, False()) }

func operands(all []*scalar.Expr, e *scalar.Expr, op scalar.Op, neutral *scalar.Expr) []*scalar.Expr {
	switch {
	case e.Op == op:
		return operands(operands(all, e.Args[0], op, neutral), e.Args[1], op, neutral)
	case e.Equal(neutral):
		return all
	}
	return append(all, e)
}

// AsComparison recognizes = <> < <= > >= and "is not distinct from". The operands are Keys of the same column type.
func AsComparison(e *scalar.Expr) (op string, l, r *scalar.Expr, ok bool) {
	switch {
	case e.Op != scalar.Compare, e.N != scalar.ThreeValued && e.Name != "==":
		return "", nil, nil, false
	case e.N != scalar.ThreeValued:
		op = "is not distinct from"
	case e.Name == "==":
		op = "="
	case e.Name == "!=":
		op = "<>"
	default:
		op = e.Name
	}
	return op, e.Args[0], e.Args[1], true
}

// AsAnyEquality recognizes x = ANY (array), where the elements are compared as they are.
func AsAnyEquality(e *scalar.Expr) (x, array *scalar.Expr, ok bool) {
	if e.Func != anyTrue.scalar || e.Args[0].Op != scalar.Lambda {
		return nil, nil, false
	}
	op, x, element, _ := AsComparison(e.Args[0].Args[1])
	return x, e.Args[0].Args[0], op == "=" && element.Op == scalar.Element
}

// Strict reports whether e is sure to be null in a row where the given columns are all null.
func Strict(e *scalar.Expr, null func(scalar.ColumnID) bool) bool {
	strict := func(x *scalar.Expr) bool { return Strict(x, null) }
	switch e.Op {
	case scalar.Column:
		return null(e.Column)
	case scalar.Constant:
		return e.Value.IsNull()
	case scalar.And, scalar.Or, scalar.Coalesce:
		return strict(e.Args[0]) && strict(e.Args[1])
	case scalar.If:
		return strict(e.Args[2]) && (strict(e.Args[1]) || Rejects(e.Args[0], null))
	default:
		return isStrict(e) && slices.ContainsFunc(e.Args, strict)
	}
}

// Rejects reports whether a condition is sure not to be true in a row where the given columns are all null.
func Rejects(e *scalar.Expr, null func(scalar.ColumnID) bool) bool {
	switch e.Op {
	case scalar.Constant:
		return e.Value.IsNull() || !e.Value.Bool()
	case scalar.NotNull:
		return Strict(e.Args[0], null)
	case scalar.And:
		return Rejects(e.Args[0], null) || Rejects(e.Args[1], null)
	case scalar.Or, scalar.Coalesce:
		return Rejects(e.Args[0], null) && Rejects(e.Args[1], null)
	default:
		return Strict(e, null)
	}
}

// Readable returns an expression only for printing, in which the intervals that are passed to functions or compared are
// spelled as in SQL.
func Readable(e *scalar.Expr) *scalar.Expr {
	spell := func(arg *scalar.Expr, encoded func(value.Value) string) *scalar.Expr {
		if !isConstant(arg) || isNull(arg) {
			return arg
		}
		return literal(string(decodeInterval(encoded(arg.Value.Value)).Append(nil))).X
	}
	return e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		if f := byFunc[n.Func]; f != nil {
			for i, p := range f.params[:min(len(f.params), len(n.Args))] {
				if p == Interval {
					n.Args[i] = spell(n.Args[i], value.Value.Str)
				}
			}
		} else if n.Op == scalar.Compare && n.Args[0].Func == keyOf.scalar && n.Args[0].Name == Interval.Encode() {
			// A key has only the length, so there are no months and no days.
			n.Args[1] = spell(n.Args[1], func(key value.Value) string { return string(key.Bytes()) + "0000000000000000" })
		}
		return n
	})
}

// CanReachMargins reports whether the node itself can turn a row's values into a time that is value.InMargin.
// Stored plans depend on the answer.
func CanReachMargins(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	givesTime := e.Type.Kind == vec.Time || e.Type.Elem == vec.Time
	if f == nil || !f.fails || !givesTime || f.name == "date_trunc" {
		return false
	}
	return len(e.Args) > 0 && !ReadsClock(e)
}

// CanFailOnValues is CanFailInPractice without the calls that their constant arguments make safe. Those often guard a
// cast.
func CanFailOnValues(e *scalar.Expr) bool {
	return CanFailInPractice(e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		if hasSafeConstants(n) {
			return n.Args[0]
		}
		return n
	}))
}

// hasSafeConstants reports whether all arguments of a call but the first are constants with which it cannot fail.
func hasSafeConstants(call *scalar.Expr) bool {
	f := byFunc[call.Func]
	if f == nil {
		return false
	}
	switch f.name {
	case "regexp_like": // the binder has checked the pattern
		return isConstant(call.Args[1]) && isConstant(call.Args[2])
	case "%":
		return isNonzeroConstant(call.Args[1])
	case "/": // the lowest integer divided by -1 overflows
		return call.Type.Kind == vec.Int && isNonzeroConstant(call.Args[1]) && call.Args[1].Value.Int() != -1
	}
	return false
}

// isNonzeroConstant reports whether e is a constant integer or numeric other than zero.
func isNonzeroConstant(e *scalar.Expr) bool {
	if !isConstant(e) {
		return false
	}
	v := e.Value.Value
	return v.Kind() == value.Int && v.Int() != 0 || v.Kind() == value.Decimal && !v.Decimal().IsZero()
}
