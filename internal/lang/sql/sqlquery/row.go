package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// This file binds whole rows, as in to_jsonb(t). The row is null where an outer join has no match, which differs from a
// row whose columns are all null.

// rowName returns the name in t, t.* or schema.t.*, and whether it has the star. It returns nil for any other reference.
func rowName(ref *ast.ColumnRef) (qualifier []string, star bool) {
	fields := ref.GetFields()
	switch {
	case len(fields) > 1 && fields[len(fields)-1].GetAStar() != nil:
		return parse.Names(fields[:len(fields)-1]), true
	case len(fields) == 1 && fields[0].GetAStar() == nil:
		return parse.Names(fields), false
	}
	return nil, false
}

// hasColumn reports whether a name without a qualifier means a column, in the scope or in one that encloses it.
func (s *scope) hasColumn(name string) bool {
	for owner := s; owner != nil; owner = owner.parent {
		if found, _ := owner.find([]string{name}); len(found) > 0 || owner.names.unknown {
			return true
		}
	}
	return false
}

// Row implements sqlexpr.RowScope.
func (s *scope) Row(ref *ast.ColumnRef) (row sqlexpr.Row, ok bool) {
	qualifier, star := rowName(ref)
	if qualifier == nil || !star && s.hasColumn(qualifier[0]) {
		return row, false
	}
	for owner := s; owner != nil; owner = owner.parent {
		items := owner.names.qualified(qualifier)
		if len(items) == 0 {
			continue
		}
		it, at := items[0], int(ref.Location)
		if it.table != nil {
			row.Table = it.table.Name
			s.Assume(sqlexpr.Assumption{Kind: sqlexpr.AllColumns, Of: it.table.Name})
		}
		for _, e := range it.columns {
			row.Names = append(row.Names, e.name)
			row.Values = append(row.Values, s.readFrom(owner, e, at))
		}
		if it.witness != nil && it.witness.X.Type.Nullable {
			row.Present = sqlfunc.NotNull(s.readFrom(owner, it.witness, at).X)
		}
		return row, len(items) == 1
	}
	return row, false
}

// withWitnesses sets item.witness for a side of an outer join that may have no match. It returns the side's node, which
// gets a column for each whole row that has no other witness. join is the scope of the join's condition.
func (k *block) withWitnesses(side source, join *scope) *algebra.Node {
	for _, it := range side.items {
		if it.witness != nil || k.failed() {
			continue
		}
		if i := slices.IndexFunc(it.columns, func(e *entry) bool { return !e.X.Type.Nullable }); i >= 0 {
			it.witness = it.columns[i]
		} else if k.mentionsRow(it.name, join) {
			r := k.computed(relation{node: side.node, columns: []column{{sqlfunc.Value{X: sqlfunc.True(), Type: sqlfunc.Bool}, it.name, it.at}}})
			side.node, it.witness = r.node, &entry{r.columns[0], it}
		}
	}
	return side.node
}

// mentionsRow reports whether the query may have the row of an item as an argument of a function or of ROW.
func (k *block) mentionsRow(name string, join *scope) (found bool) {
	parse.Walk(&ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: k.stmt}}, func(n *ast.Node) bool {
		args := n.GetRowExpr().GetArgs()
		if call := n.GetFuncCall(); call != nil && sqlexpr.MayTakeRows(call) {
			args = call.Args
		}
		for _, arg := range args {
			qualifier, star := rowName(arg.GetColumnRef())
			found = found || qualifier != nil && qualifier[len(qualifier)-1] == name && (star || !join.hasColumn(name))
		}
		return !found
	})
	return found
}
