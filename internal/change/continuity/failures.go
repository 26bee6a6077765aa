package continuity

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/rel"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// rejectsLess returns plan.Continuation.RejectsLess.
func (c *comparison) rejectsLess(was, is rel.Operator) bool {
	remaining := map[string]bool{}
	for _, e := range c.is.callsBefore(is) {
		remaining[c.is.expr(e).digest] = true
	}
	return slices.ContainsFunc(c.was.callsBefore(was), func(e *scalar.Expr) bool {
		own := *e
		own.Args = nil // the calls among them are listed too
		return sqlfunc.CanFailInPractice(&own) && !remaining[c.was.expr(e).digest]
	})
}

// callsBefore lists the function calls that compute the columns and arguments of an operator from the rows of its
// producers. It leaves out the conversions to the declared types, which are compared separately.
func (v *version) callsBefore(op rel.Operator) (calls []*scalar.Expr) {
	var all []*scalar.Expr
	for _, in := range op.Base().Inputs {
		all = append(all, in.Exprs()...)
		for step, ok := in.From.(rel.RowStep); ok; step, ok = step.Own().From.(rel.RowStep) {
			if p, computes := step.(*rel.Project); computes {
				all = append(all, v.withoutConversions(p)...)
			}
		}
	}
	for _, e := range all {
		for n := range e.Nodes() {
			if n.Op == scalar.Apply {
				calls = append(calls, n)
			}
		}
	}
	return calls
}

// canFailOnUpdates reports whether an operator may have skipped an updating row, or a pair of rows, because an
// expression failed. It ignores the conversions to the declared types.
func (v *version) canFailOnUpdates(op rel.Operator) bool {
	var all []*scalar.Expr
	if j, ok := op.(*rel.Join); ok && j.Condition != nil {
		all = append(all, j.Condition)
	}
	for _, in := range op.Base().Inputs {
		if !v.deriver.Of(in.From).Updating() {
			continue
		}
		all = append(all, in.Exprs()...)
		for step, ok := in.From.(rel.RowStep); ok; step, ok = step.Own().From.(rel.RowStep) {
			if p, computes := step.(*rel.Project); computes {
				all = append(all, v.withoutConversions(p)...)
			} else {
				all = append(all, step.Uses().Exprs...)
			}
		}
	}
	return slices.ContainsFunc(all, sqlfunc.CanFailInPractice)
}

func (v *version) withoutConversions(p *rel.Project) (all []*scalar.Expr) {
	for i, into := range p.Into {
		if _, converts := v.fieldOf[into.ID]; !converts {
			all = append(all, p.Exprs[i])
		}
	}
	return all
}
