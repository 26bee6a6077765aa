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

// overColumns makes the sides compute the operands, and returns the condition as algebra.Settings.Seeks requires it.
func (q inequality) overColumns(sides [2]*soughtSide) *expr {
	var values [2]*expr
	var opens []*expr
	for i, s := range sides {
		values[i] = s.value(q.operands[i])
		reasons := slices.Clone(q.unless[i])
		if mayFail(q.operands[i]) {
			reasons = append(reasons, s.failed(q.operands[i]))
		}
		if len(reasons) > 0 {
			opens = append(opens, s.column("open", sqlfunc.Or(reasons...)))
		}
	}
	comparison := sqlfunc.Compare(q.op, values[q.lesser], values[1-q.lesser])
	return sqlfunc.Or(slices.Insert(opens, 0, comparison)...)
}

// checks returns the conditions that raise the failures of the operands.
func (q inequality) checks(sides [2]*soughtSide) (all []*expr) {
	var alternatives []*expr
	for i, s := range sides {
		if len(q.unless[i]) > 0 {
			alternatives = append(alternatives, s.column("open", sqlfunc.Or(q.unless[i]...)))
		}
	}
	for i, s := range sides {
		if operand := q.operands[i]; mayFail(operand) {
			check := []*expr{sqlfunc.Not(s.failed(operand)), s.raise(operand)}
			all = append(all, sqlfunc.Or(slices.Concat(alternatives, check)...))
		}
	}
	return all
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
	into     []id // the column that holds each expression in computed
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

// value returns a column with the value of an operand, or with null where that fails.
func (s *soughtSide) value(operand *expr) *expr {
	if mayFail(operand) {
		operand = sqlfunc.TryOnValues(operand)
	}
	return s.column("bound", operand)
}

// failed returns a column that says whether an operand fails.
func (s *soughtSide) failed(operand *expr) *expr {
	fails := sqlfunc.IsNull(sqlfunc.TryOnValues(sqlfunc.IsNull(operand)))
	return s.column("failed", sqlfunc.And(sqlfunc.IsNull(s.value(operand)), fails))
}

// raise returns a condition that repeats the failure of an operand. It reads copies of the operand's columns that are null
// in all other rows. The join thus does not store their values, and a change of them only moves a bound.
func (s *soughtSide) raise(operand *expr) *expr {
	failed := s.failed(operand)
	copies := algebra.Renaming{}
	for _, c := range operand.Columns() {
		original := s.rows.Ref(c)
		copies[c] = s.column("cause", sqlfunc.If(failed, original, algebra.Null(original.Type.Type))).Column
	}
	return sqlfunc.IsNull(copies.Expr(operand))
}
