package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// A join that seeks an inequality needs its operands for every row. The query evaluates them only for the pairs that pass
// its other conditions, so a failure must wait for such a pair. A row whose operand fails therefore satisfies the sought
// condition with any other row, and a check in the place of the original condition evaluates the operand again.

// overColumns makes the sides compute the operands. It returns the condition in the form that algebra.Settings.Seeks
// requires, and the checks that raise the failures.
func (q inequality) overColumns(sides [2]*soughtSide) (sought *expr, checks []*expr) {
	var values [2]*expr
	var alternatives []*expr
	var opens [2][]*expr
	for i, s := range sides {
		if len(q.unless[i]) > 0 {
			opens[i] = []*expr{s.column("open", sqlfunc.Or(q.unless[i]...))}
			alternatives = append(alternatives, opens[i]...)
		}
	}
	for i, s := range sides {
		operand := q.operands[i]
		if !mayFail(operand) {
			values[i] = s.column("bound", operand)
			continue
		}
		var failed, raise *expr
		values[i], failed, raise = s.try(operand)
		opens[i] = append(opens[i], failed)
		checks = append(checks, sqlfunc.Or(slices.Concat(alternatives, []*expr{sqlfunc.Not(failed), raise})...))
	}
	terms := []*expr{sqlfunc.Compare(q.op, values[q.lesser], values[1-q.lesser])}
	for i, s := range sides {
		if len(opens[i]) > 0 {
			terms = append(terms, s.column("open", sqlfunc.Or(opens[i]...)))
		}
	}
	return sqlfunc.Or(terms...), checks
}

// mayFail is sqlfunc.CanFail, and is also true of a function that may have no result for an infinite time.
func mayFail(e *expr) bool {
	isTime := func(x *expr) bool { return x.Type.Kind == vec.Time }
	for call := range e.Nodes() {
		keepsInfinity := isTime(call) && len(call.Args) == 1
		if call.Op == scalar.Apply && slices.ContainsFunc(call.Args, isTime) && !keepsInfinity {
			return true
		}
	}
	return sqlfunc.CanFail(e)
}

// soughtSide is an input of a join, with the columns that have been added to it so far.
type soughtSide struct {
	rows     *node
	columns  *algebra.Columns
	computed []*expr
	into     []id // the column of each of computed
}

// column returns a reference to a column with the value of an expression.
func (s *soughtSide) column(name string, e *expr) *expr {
	if i := slices.IndexFunc(s.computed, e.Equal); i >= 0 {
		return s.rows.Ref(s.into[i])
	}
	rows, ids := s.columns.Compute(s.rows, name, e)
	s.rows = rows
	s.computed = append(s.computed, e)
	s.into = append(s.into, ids[0])
	return rows.Ref(ids[0])
}

// try adds columns for the value of an operand, and for whether it has failed. In that case raise is a condition that
// fails likewise. It reads copies of the operand's columns that are null in all other rows, so that the join does not
// store them, and a change of them only moves a bound.
func (s *soughtSide) try(operand *expr) (value, failed, raise *expr) {
	value = s.column("bound", sqlfunc.Try(operand))
	fails := sqlfunc.IsNull(sqlfunc.Try(sqlfunc.IsNull(operand)))
	failed = s.column("failed", sqlfunc.And(sqlfunc.IsNull(value), fails))
	copies := algebra.Renaming{}
	for _, c := range operand.Columns() {
		original := s.rows.Ref(c)
		copies[c] = s.column("cause", sqlfunc.If(failed, original, algebra.Null(original.Type.Type))).Column
	}
	return value, failed, sqlfunc.IsNull(copies.Expr(operand))
}
