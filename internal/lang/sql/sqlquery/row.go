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

// rowItem returns the item that t or t.* refers to, and its scope. It returns nil for any other reference.
func (s *scope) rowItem(ref *ast.ColumnRef) (_ *item, owner *scope) {
	qualifier, star := rowName(ref)
	if qualifier == nil || !star && s.hasColumn(qualifier[0]) {
		return nil, nil
	}
	for owner := s; owner != nil; owner = owner.parent {
		switch items := owner.names.qualified(qualifier); len(items) {
		case 0:
		case 1:
			items[0].recordWholeRow()
			return items[0], owner
		default:
			return nil, nil
		}
	}
	return nil, nil
}

// Row implements sqlexpr.RowScope.
func (s *scope) Row(ref *ast.ColumnRef) (row sqlexpr.Row, ok bool) {
	it, owner := s.rowItem(ref)
	if it == nil {
		return row, false
	}
	at := int(ref.Location)
	if it.table != nil {
		row.Table = it.table.Name
		s.Assume(sqlexpr.Assumption{Kind: sqlexpr.AllColumns, Of: it.table.Name})
	}
	for _, e := range it.columns {
		row.Names = append(row.Names, e.name)
		row.PlacedBy = append(row.PlacedBy, e.placedBy)
		row.Values = append(row.Values, s.readFrom(owner, e, at))
	}
	if it.witness != nil && it.witness.X.Type.Nullable {
		row.Present = sqlfunc.NotNull(s.readFrom(owner, it.witness, at).X)
	}
	return row, true
}

// RowWitness implements sqlexpr.RowScope.
func (s *scope) RowWitness(ref *ast.ColumnRef) (_ sqlfunc.Value, ok bool) {
	switch it, owner := s.rowItem(ref); {
	case it == nil:
		return sqlfunc.Value{}, false
	case it.scalar: // its row is its value
		return s.readFrom(owner, it.columns[0], int(ref.Location)), true
	case it.witness != nil:
		return s.readFrom(owner, it.witness, int(ref.Location)), true
	default:
		s.countReference(owner)
		return sqlfunc.Value{X: sqlfunc.True(), Type: sqlfunc.Bool}, true
	}
}

// RowKey implements sqlexpr.RowScope.
func (s *scope) RowKey(ref *ast.ColumnRef) (_ sqlfunc.Value, ok bool) {
	it, owner := s.rowItem(ref)
	if it == nil || len(it.key) == 0 {
		return sqlfunc.Value{}, false
	}
	i := slices.IndexFunc(it.columns, func(e *entry) bool { return !e.Bad() && e.X.Column == it.key[0] })
	if i < 0 {
		return sqlfunc.Value{}, false
	}
	return s.readFrom(owner, it.columns[i], int(ref.Location)), true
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
			present := column{Value: sqlfunc.Value{X: sqlfunc.True(), Type: sqlfunc.Bool}, name: it.name, at: it.at}
			r := k.computed(relation{node: side.node, columns: []column{present}})
			side.node, it.witness = r.node, &entry{r.columns[0], it}
		}
	}
	return side.node
}

// mentionsRow reports whether the query may have the row of an item as an argument of a function or of ROW.
func (k *block) mentionsRow(name string, join *scope) (found bool) {
	parse.Walk(&ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: k.stmt}}, func(n *ast.Node) bool {
		args := n.GetRowExpr().GetArgs()
		if call := n.GetFuncCall(); call != nil && (sqlexpr.MayTakeRows(call) || sqlexpr.FuncName(call) == "count") {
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
