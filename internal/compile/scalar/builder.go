package scalar

import (
	"errors"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
)

// Builder makes the nodes of one expression. It checks the types of operands, converts them where needed, and computes
// nodes whose operands are constants. After a mistake it returns an Invalid node and continues, so that it finds all
// mistakes. An Invalid operand causes no further ones.
type Builder struct {
	errs      Errors
	sites     []int // Source.At of the calls that are not deterministic
	constants int   // bytes built for constants so far
}

// Errors returns the mistakes found so far, ordered by offset.
func (b *Builder) Errors() Errors { return b.errs.Sorted() }

// Errorf reports a mistake at the beginning of s.
func (b *Builder) Errorf(s Source, hint, format string, args ...any) *Expr {
	b.errs.Add(&Error{Offset: s.Start, Msg: fmt.Sprintf(format, args...), Hint: hint})
	return &Expr{Source: s}
}

// ErrorAtOperator reports a mistake at the operator or the name of s.
func (b *Builder) ErrorAtOperator(s Source, hint, format string, args ...any) *Expr {
	s.Start = s.At
	return b.Errorf(s, hint, format, args...)
}

func (e *Expr) bad() bool      { return e.Op == Invalid }
func (e *Expr) constant() bool { return e.Op == Constant }

// isNil reports whether e is null in every row.
func (e *Expr) isNil() bool { return e.Type.Kind == vec.Null || e.constant() && e.Value.IsNull() }

func anyBad(all ...*Expr) bool { return slices.ContainsFunc(all, (*Expr).bad) }

// NewConstant returns a constant of type t.
func NewConstant(s Source, t vec.Type, v value.Value) *Expr {
	return &Expr{Op: Constant, Type: types.Type{Type: t, Nullable: v.IsNull()}, Value: Literal{v}, Source: s}
}

func node(s Source, op Op, t vec.Type, nullable bool, args ...*Expr) *Expr {
	return &Expr{Op: op, Type: types.Type{Type: t, Nullable: nullable}, Args: args, Source: s}
}

// fold returns the value of e if its operands are constants, and otherwise e. A failure to compute it is a mistake.
func (b *Builder) fold(e *Expr) *Expr {
	if slices.ContainsFunc(e.Args, func(a *Expr) bool { return !a.constant() }) {
		return e
	}
	if b.constants > maxConstants { // which has been reported
		return &Expr{Source: e.Source}
	}
	p := Program{root: newKernel(e, nil), typ: e.Type}
	var ctx Context
	var out vec.Column
	p.Eval(&ctx, &vec.Rows{N: 1}, nil, &out)
	b.constants += p.budget.total
	switch {
	case b.constants > maxConstants, len(ctx.Errs) > 0 && errors.Is(ctx.Errs[0].Err, ErrTooLarge):
		return b.ErrorAtOperator(e.Source, "", "the constants of the expression take more than %d MiB", maxConstants>>20)
	case len(ctx.Errs) > 0:
		return b.ErrorAtOperator(e.Source, "", "%s", ctx.Errs[0].Msg)
	}
	return NewConstant(e.Source, e.Type.Type, out.Value(0).Clone())
}

// Not negates a condition. operator is its spelling.
func (b *Builder) Not(s Source, operator string, x *Expr) *Expr {
	x = b.Coerce(x, tBool, operator, "a condition")
	if x.bad() {
		return x
	}
	return b.fold(node(s, Not, tBool, x.Type.Nullable, x))
}

// Logic combines two conditions with And or Or. operator is its spelling.
func (b *Builder) Logic(s Source, op Op, operator string, l, r *Expr) *Expr {
	l, r = b.Coerce(l, tBool, operator, "a condition"), b.Coerce(r, tBool, operator, "a condition")
	if anyBad(l, r) {
		return &Expr{Source: s}
	}
	return b.fold(node(s, op, tBool, l.Type.Nullable || r.Type.Nullable, l, r))
}

// If returns yes in the rows where the condition is true, and no in the others.
func (b *Builder) If(s Source, condition, yes, no *Expr) *Expr {
	condition = b.Coerce(condition, tBool, "? :", "a condition")
	if anyBad(condition, yes, no) {
		return &Expr{Source: s}
	}
	arms := []*Expr{yes, no}
	t, ok := b.unify(arms)
	yes, no = arms[0], arms[1]
	if !ok {
		return b.Errorf(s, "", "both results of ? : need one type, %s and %s", yes.Describe(), no.Describe())
	}
	return b.fold(node(s, If, t, yes.Type.Nullable || no.Type.Nullable, condition, yes, no))
}

// OrElse returns l, or r where l is null.
func (b *Builder) OrElse(s Source, l, r *Expr) *Expr {
	both := []*Expr{l, r}
	t, ok := b.unify(both)
	if !ok {
		return b.Errorf(s, "", "both sides of ?? need one type, %s and %s", l.Describe(), r.Describe())
	}
	return b.fold(node(s, Coalesce, t, l.Type.Nullable && r.Type.Nullable, both...))
}

// List returns a list of the elements. If decimals is set, float literals among them are read as decimals.
func (b *Builder) List(s Source, elements []*Expr, decimals bool) *Expr {
	if anyBad(elements...) {
		return &Expr{Source: s}
	}
	for i, e := range elements {
		if decimals && e.Type.Kind == vec.Float {
			elements[i] = e.asDecimal()
		}
	}
	t, ok := b.unify(elements)
	if !ok || t.Kind == vec.List {
		t = tAny
		for i, e := range elements {
			elements[i] = b.convert(e, t, "")
		}
	}
	return b.fold(node(s, List, vec.ListOf(t.Kind), false, elements...))
}

// asDecimal returns the decimal that a float literal spells, and any other expression as it is.
func (e *Expr) asDecimal() *Expr {
	d, err := decimal.Parse(e.Digits)
	if err != nil {
		return e
	}
	return NewConstant(e.Source, tDecimal, value.DecimalOf(d))
}

// sameNumbers reads a float literal next to a decimal as a decimal.
func sameNumbers(l, r *Expr) (*Expr, *Expr) {
	switch {
	case l.Type.Kind == vec.Decimal && r.Type.Kind == vec.Float:
		r = r.asDecimal()
	case l.Type.Kind == vec.Float && r.Type.Kind == vec.Decimal:
		l = l.asDecimal()
	}
	return l, r
}

func hasKind(all []*Expr, k vec.Kind) bool {
	return slices.ContainsFunc(all, func(e *Expr) bool { return e.Type.Kind == k })
}

// unify converts the operands, in place, to their types.Common type. ok is false if there is none.
func (b *Builder) unify(all []*Expr) (t vec.Type, ok bool) {
	decimals := hasKind(all, vec.Decimal)
	for i, e := range all {
		if decimals && e.Type.Kind == vec.Float {
			all[i] = e.asDecimal()
		}
	}
	for _, e := range all {
		if t, ok = types.Common(t, e.Type.Type); !ok {
			return t, false
		}
	}
	for i, e := range all {
		all[i] = b.convert(e, t, "")
	}
	return t, true
}

// Coerce converts e for a place that needs type t, or reports a mistake such as "filter needs a condition, x is an
// int". An int is widened to a float or a decimal, and an untyped value is checked row by row.
func (b *Builder) Coerce(e *Expr, t vec.Type, what, need string) *Expr {
	if e.bad() {
		return e
	}
	if t.Kind == vec.Decimal && e.Type.Kind == vec.Float {
		e = e.asDecimal()
	}
	switch k := e.Type.Kind; {
	case e.Type.Type == t, k == vec.Null, k == vec.Any, t.Kind == vec.Any, types.Widens(k, t.Kind),
		k == vec.List && t.Kind == vec.List && (e.Type.Elem == vec.Null || e.Type.Elem == vec.Any || t.Elem == vec.Any):
		return b.convert(e, t, what+" needs "+need)
	}
	return b.Errorf(e.Source, "", "%s needs %s, %s", what, need, e.Describe())
}

// convert converts e to a type that it can have. need begins the message for a row that turns out to have another.
func (b *Builder) convert(e *Expr, t vec.Type, need string) *Expr {
	if e.bad() || e.Type.Type == t {
		return e
	}
	c := node(e.Source, Convert, t, e.Type.Nullable || e.Type.Kind == vec.Null || e.Type.Kind == vec.Any, e)
	c.Name = need
	return b.fold(c)
}
