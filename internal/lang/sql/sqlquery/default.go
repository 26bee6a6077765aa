package sqlquery

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// EvaluateDefault returns the text of a column's DEFAULT, or null. ok is false if it is not a constant, or if it cannot
// be computed.
func EvaluateDefault(exprs *sqlexpr.Binder, c Column, n *ast.Node) (text value.Value, ok bool) {
	b := &binder{Binder: exprs, ids: new(algebra.Columns), at: c.At}
	k := &block{binder: b, stmt: new(ast.SelectStmt)}
	noColumns := b.table(new(Relation), "")
	s := k.scope(k.item(noColumns, "", nil, c.At).names, "DEFAULT")
	v := b.Cast(b.Bind(n, s), c.Type, sqlfunc.Assignment, c.At)
	v = b.Cast(v, sqlfunc.Text, sqlfunc.Explicit, c.At)
	if b.failed() || len(*s.steps) > 0 || sqlfunc.ReadsClock(v.X) || !v.X.Deterministic() {
		return text, false
	}
	constant, err := scalar.Evaluate(v.X)
	if err != nil {
		return text, false
	}
	return constant.Value.Value, true
}
