package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// A subquery or a set-returning function gets new columns each time that it is bound. So a key of GROUP BY that has one
// cannot be recognized by its value, and is recognized by how it is written.

// writtenKey is a key of GROUP BY that is recognized by how its expression is written.
type writtenKey struct {
	*groupKey
	expression *ast.Node
}

// writtenAs returns the writtenKey with an expression, or nil.
func (g *grouping) writtenAs(n *ast.Node) *groupKey {
	for _, k := range g.written {
		if parse.Equal(k.expression, n) {
			return k.groupKey
		}
	}
	return nil
}

// Grouped implements sqlexpr.GroupScope. A subquery that reads only grouped columns is bound again, as it is in stored
// plans.
func (s *scope) Grouped(n *ast.Node) (_ sqlfunc.Value, ok bool) {
	if s.groups == nil {
		return sqlfunc.Value{}, false
	}
	k := s.groups.writtenAs(n)
	if k == nil || !s.callsSetOrRoutine(n) && s.groups.allows(k.reads) && !s.failed() {
		return sqlfunc.Value{}, false
	}
	return k.result, true
}

// allows reports whether an expression over the groups can read some columns of the input.
func (g *grouping) allows(columns []algebra.ID) bool {
	return !slices.ContainsFunc(g.rows.names.entries(), func(e *entry) bool {
		return !e.Bad() && slices.Contains(columns, e.X.Column) && g.keyOfColumn(e) == nil && !g.hasPrimaryKeyOf(e)
	})
}

func (b *binder) callsSetOrRoutine(n *ast.Node) bool {
	return sqlexpr.HasCall(n, func(call *ast.FuncCall) bool {
		return b.CallsSet(call) || b.CallsRoutine(call) && !sqlfunc.Exists(sqlexpr.FuncName(call))
	})
}

// bindSets binds the set-returning functions of all keys ahead of the keys, because they make their rows together.
func (g *grouping) bindSets(items []*ast.Node, targets []*target) {
	for _, n := range items {
		if i, ok := g.resultOfKey(n, targets); ok && i >= 0 {
			n = targets[i].node
		}
		for _, call := range sqlexpr.Calls(n) {
			if g.CallsSet(call) {
				g.rows.setResult(call)
			}
		}
	}
}

// valueOfKey binds an expression over the input that should be a key.
func (g *grouping) valueOfKey(n *ast.Node) sqlfunc.Value {
	if k := g.writtenAs(n); k != nil {
		return k.value
	}
	return g.rows.value(n)
}
