package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// withFailuresDeferred rewrites each small value that is computed from a repeated document of rows, and that can fail.
// Such a value cannot be computed early, because its row may be dropped before the query reads it. It is therefore only
// tried early. Where that fails, the document is passed on, and the value fails in its original place.
func (w *narrower) withFailuresDeferred(e *expr, rows *node) *expr {
	if e.Op == scalar.Try || isOnlyAfterFailure(e) {
		return e
	}
	if !w.needsDeferring(e, rows) {
		return withOperands(e, func(x *expr) *expr { return w.withFailuresDeferred(x, rows) })
	}
	failed := fails(e)
	again := sqlfunc.Substitute(e, func(column *expr) *expr {
		if !w.has(column.Column) {
			return column
		}
		return sqlfunc.If(failed, column, algebra.Null(column.Type.Type))
	})
	return sqlfunc.If(failed, again, sqlfunc.TryConsistently(e))
}

// fails returns the condition that an expression fails.
func fails(e *expr) *expr { return sqlfunc.IsNull(sqlfunc.TryConsistently(sqlfunc.IsNull(e))) }

// needsDeferring reports whether only its failures keep a small value of a repeated document from being moved.
func (w *narrower) needsDeferring(e *expr, rows *node) bool {
	reducesDocument := !w.isLarge(e) && slices.ContainsFunc(e.Args, w.mayBeLarge)
	if !reducesDocument || !failsOutsideTry(e) || !rows.Computes(e) {
		return false
	}
	side, _ := w.moveBelow(rows, sqlfunc.Try(e))
	return side >= 0 && readsAny(e, func(c id) bool { return w.repeats(rows, c) })
}

// isOnlyAfterFailure recognizes the conditional expressions of withFailuresDeferred.
func isOnlyAfterFailure(e *expr) bool {
	return e.Op == scalar.If && e.Args[0].Op == scalar.IsNull && e.Args[0].Args[0].Op == scalar.Try
}
