package sqlexpr

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// CASE, COALESCE, AND and OR evaluate an operand only for the rows that the earlier ones leave undecided. A subquery is
// computed outside its expression, so the Binder keeps track of those earlier operands for it.

// guard is an operand that decides whether the one being bound is evaluated.
type guard struct {
	scope   Scope
	operand *scalar.Expr                    // nil after a mistake
	reached func(*scalar.Expr) *scalar.Expr // returns the condition on the operand
}

func notTrue(x *scalar.Expr) *scalar.Expr  { return sqlfunc.Not(sqlfunc.IsTrue(x)) }
func notFalse(x *scalar.Expr) *scalar.Expr { return notTrue(sqlfunc.Not(x)) }

// dropGuards keeps the first n guards.
func (b *Binder) dropGuards(n int) { b.guards = b.guards[:n] }

// inTurn binds n operands that are evaluated from left to right with short-circuiting. An operand is evaluated only if
// the condition that reached returns is true for every earlier one.
func (b *Binder) inTurn(n int, s Scope, reached func(*scalar.Expr) *scalar.Expr, bind func(i int) sqlfunc.Value) []sqlfunc.Value {
	defer b.dropGuards(len(b.guards))
	all := make([]sqlfunc.Value, n)
	for i := range all {
		all[i] = bind(i)
		b.guards = append(b.guards, guard{s, all[i].X, reached})
	}
	return all
}

// Reached returns the condition under which the part of an expression that is being bound in a scope is evaluated.
func (b *Binder) Reached(s Scope) *scalar.Expr {
	e := sqlfunc.True()
	for _, g := range slices.Backward(b.guards) {
		if g.scope == s && g.operand != nil {
			e = sqlfunc.If(g.reached(g.operand), e, sqlfunc.False()) // unlike those of AND, its operands keep their order
		}
	}
	return e
}
