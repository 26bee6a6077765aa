package sqlfunc

import (
	"errors"
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file builds the nodes that package scalar evaluates itself. Like PostgreSQL, the builders drop the operands that
// a constant makes needless, so that an error in those is never raised.

// finish derives whether a new node can be null, and folds it if its operands are constants. A node that is too costly
// for that, or that fails for its constants, is left as it is: see Failure.
func finish(e *scalar.Expr) *scalar.Expr {
	e.Type.Nullable = nullable(e)
	if isStrict(e) && slices.ContainsFunc(e.Args, isNull) {
		return scalar.NewConstant(e.Source, e.Type.Type, value.NullValue())
	}
	if foldable(e) {
		if folded, err := scalar.Evaluate(e); err == nil {
			return folded
		}
	}
	return e
}

func foldable(e *scalar.Expr) bool {
	if e.Op == scalar.Apply && (byFunc[e.Func] == nil || e.Func == deferred.scalar) {
		return false
	}
	return len(e.Args) > 0 && !slices.ContainsFunc(e.Args, func(a *scalar.Expr) bool { return !isConstant(a) })
}

// Failure returns the error of a node whose operands are constants, and which therefore fails for every row.
func Failure(e *scalar.Expr) error {
	if !foldable(e) {
		return nil
	}
	if _, err := scalar.Evaluate(e); !errors.Is(err, scalar.ErrLimit) {
		return err
	}
	return nil
}

func nullable(e *scalar.Expr) bool {
	some := slices.ContainsFunc(e.Args, func(a *scalar.Expr) bool { return a.Type.Nullable })
	switch e.Op {
	case scalar.IsNull, scalar.NotNull, scalar.List:
		return false
	case scalar.Try:
		return true
	case scalar.Compare:
		return some && e.N == scalar.ThreeValued
	case scalar.In: // a constant list holds no null
		return (some || !isConstant(e.Args[1])) && e.N == scalar.ThreeValued
	case scalar.If:
		return e.Args[1].Type.Nullable || e.Args[2].Type.Nullable
	case scalar.Coalesce:
		return e.Args[0].Type.Nullable && e.Args[1].Type.Nullable
	case scalar.Apply:
		if f := byFunc[e.Func]; f != nil {
			return f.givesNull || some && !f.takesNulls
		}
	}
	return some || e.Type.Nullable
}

// isStrict reports whether a node is null if any of its operands is.
func isStrict(e *scalar.Expr) bool {
	switch e.Op {
	case scalar.Not, scalar.Convert:
		return true
	case scalar.Compare, scalar.In:
		return e.N == scalar.ThreeValued
	case scalar.Apply:
		return byFunc[e.Func] != nil && !byFunc[e.Func].takesNulls
	}
	return false
}

// CanFail reports whether an expression can fail for some row, other than by exceeding the limit on memory or by an
// infinite time. Stored plans depend on the answer, so it ignores those.
func CanFail(e *scalar.Expr) bool {
	for n := range e.Nodes() {
		if n.Op == scalar.Apply && (byFunc[n.Func] == nil || byFunc[n.Func].fails) {
			return true
		}
	}
	return false
}

// CanFailOrOutgrow is CanFail, and is also true of an expression that builds values which count towards the limit on
// memory.
func CanFailOrOutgrow(e *scalar.Expr) bool {
	for n := range e.Nodes() {
		isUnbounded := slices.Contains([]vec.Kind{vec.String, vec.Bytes, vec.List, vec.Any}, n.Type.Kind)
		if isUnbounded && len(n.Args) > 0 {
			return true
		}
	}
	return CanFail(e)
}

// CanFailInPractice is CanFail without the sums, differences and products of numerics, which fail only if they have
// more than 1,000 digits, and without the overflow of an aggregate of floats.
func CanFailInPractice(e *scalar.Expr) bool {
	for n := range e.Nodes() {
		f := byFunc[n.Func]
		exact := f != nil && (f.name == "+" || f.name == "-" || f.name == "*") && (f.result == scaled || f.result.Is(Numeric))
		if n.Op == scalar.Apply && (f == nil || f.fails && !exact && f != checkedTotal) {
			return true
		}
	}
	return false
}

// Try returns an expression that is null where e fails.
func Try(e *scalar.Expr) *scalar.Expr { return newTry(e, 0) }

// TryConsistently is Try for a plan that tries e in several places, and relies on one outcome: see scalar.Consistent.
func TryConsistently(e *scalar.Expr) *scalar.Expr { return newTry(e, scalar.Consistent) }

// TryOnValues is Try for a plan that relies on a later step to repeat the failure: see scalar.OnValues.
func TryOnValues(e *scalar.Expr) *scalar.Expr { return newTry(e, scalar.OnValues) }

func newTry(e *scalar.Expr, mode int) *scalar.Expr {
	try := node(scalar.Try, e.Type.Type, e.Text, e)
	try.N = mode
	return finish(try)
}

// Substitute replaces the columns of e by what f returns for them, and simplifies the result.
func Substitute(e *scalar.Expr, f func(column *scalar.Expr) *scalar.Expr) *scalar.Expr {
	return SubstituteWithin(nil, e, f)
}

// SubstituteWithin is Substitute, except that it returns an incomplete result once a limit has been reached.
func SubstituteWithin(limit *scalar.Limit, e *scalar.Expr, f func(column *scalar.Expr) *scalar.Expr) *scalar.Expr {
	return e.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		if limit.Reached() {
			return n
		}
		switch n.Op {
		case scalar.Column:
			return f(n)
		case scalar.And, scalar.Or:
			return logic(n.Op, n.Args)
		case scalar.If:
			return If(n.Args[0], n.Args[1], n.Args[2])
		case scalar.Coalesce:
			return Coalesce(n.Args[0], n.Args[1])
		case scalar.Compare:
			return compareNode(n.Name, n.N, n.Args[0], n.Args[1])
		}
		return finish(n)
	})
}

func node(op scalar.Op, t vec.Type, text string, args ...*scalar.Expr) *scalar.Expr {
	return &scalar.Expr{Op: op, Type: types.Type{Type: t}, Args: args, Source: scalar.Source{Text: scalar.Cut(text)}}
}

// Truth returns a boolean constant.
func Truth(b bool) *scalar.Expr { return Constant(Bool, value.BoolOf(b)).X }

// True returns the constant true.
func True() *scalar.Expr { return Truth(true) }

// False returns the constant false.
func False() *scalar.Expr { return Truth(false) }

var failure = helper("fail() any!", perCall(func(call *scalar.Expr) kernel {
	code := call.Code
	if code == "" {
		code = pgerror.OfStored(call.Name)
	}
	err := pgerror.New(code, call.Name)
	return fnN(func(list) (bool, error) { return false, err })
}))

// Fail returns an expression that fails, with the given code and message, for each row that evaluates it.
func Fail(code pgerror.Code, message string, t vec.Type) *scalar.Expr {
	e := failure.call(message, t, nil)
	e.Text = "the row is not valid"
	e.Code = code
	return e
}

func isTruth(e *scalar.Expr, b bool) bool { return isConstant(e) && !isNull(e) && e.Value.Bool() == b }

// And returns the conjunction of any number of conditions.
func And(all ...*scalar.Expr) *scalar.Expr { return logic(scalar.And, all) }

// Or returns the disjunction of any number of conditions.
func Or(all ...*scalar.Expr) *scalar.Expr { return logic(scalar.Or, all) }

func logic(op scalar.Op, all []*scalar.Expr) (e *scalar.Expr) {
	neutral := op == scalar.And
	for _, x := range all {
		switch {
		case isTruth(x, !neutral):
			return x
		case isTruth(x, neutral):
		case e == nil:
			e = x
		default:
			e = node(op, Bool.Column(), infix(e.Text, string(op), x.Text), e, x)
			e.N = scalar.ThreeValued
			e = finish(e)
		}
	}
	if e == nil {
		return Truth(neutral)
	}
	return e
}

var negations = map[string]string{"==": "!=", "!=": "==", "<": ">=", "<=": ">", ">": "<=", ">=": "<"}

// Not negates a condition.
func Not(x *scalar.Expr) *scalar.Expr {
	switch {
	case x.Op == scalar.Not:
		return x.Args[0]
	case x.Op == scalar.IsNull:
		return NotNull(x.Args[0])
	case x.Op == scalar.NotNull:
		return IsNull(x.Args[0])
	case x.Op == scalar.Compare && x.N != 0:
		return compareNode(negations[x.Name], x.N, x.Args[0], x.Args[1])
	}
	return finish(node(scalar.Not, Bool.Column(), "not "+x.Text, x))
}

// IsNull is x IS NULL.
func IsNull(x *scalar.Expr) *scalar.Expr {
	return finish(node(scalar.IsNull, Bool.Column(), x.Text+" is null", x))
}

// NotNull is x IS NOT NULL.
func NotNull(x *scalar.Expr) *scalar.Expr {
	return finish(node(scalar.NotNull, Bool.Column(), x.Text+" is not null", x))
}

// IsTrue is x IS TRUE.
func IsTrue(x *scalar.Expr) *scalar.Expr { return Coalesce(x, Truth(false)) }

// If returns yes where the condition is true, and no elsewhere. Both have the same column type.
func If(condition, yes, no *scalar.Expr) *scalar.Expr {
	switch {
	case isTruth(condition, true):
		return yes
	case isConstant(condition):
		return no
	}
	return finish(node(scalar.If, yes.Type.Type, "case … end", condition, yes, no))
}

// Coalesce returns a, or b where a is null. Both have the same column type.
func Coalesce(a, b *scalar.Expr) *scalar.Expr {
	switch {
	case isNull(a):
		return b
	case isConstant(a), isNull(b):
		return a
	}
	return finish(node(scalar.Coalesce, a.Type.Type, "coalesce("+a.Text+", "+b.Text+")", a, b))
}
