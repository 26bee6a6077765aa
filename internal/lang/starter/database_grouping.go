package starter

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/client/pgsource"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// spellsKeysAlike reports whether the printed query of a view has fewer keys of grouping sets than the view. PostgreSQL
// prints "SELECT x AS p, x AS q ... GROUP BY p, ROLLUP (q)" with x for both keys, which gives other rows.
func spellsKeysAlike(v *pgsource.SchemaView) bool {
	if v.GroupingKeys < 2 {
		return false
	}
	file, errs := parse.Verbatim(v.String(), v.Query)
	if len(errs) > 0 || len(file.Statements) != 1 { // validateViews reports that
		return false
	}
	var listed, distinct int
	for _, query := range selectsIn(file.Statements[0].Stmt) {
		if !slices.ContainsFunc(query.GroupClause, func(n *ast.Node) bool { return n.GetGroupingSet() != nil }) {
			continue
		}
		keys := groupingKeys(query.GroupClause)
		listed += len(keys)
		for i, key := range keys {
			if !slices.ContainsFunc(keys[:i], func(earlier *ast.Node) bool { return parse.Equal(earlier, key) }) {
				distinct++
			}
		}
	}
	return distinct < min(listed, v.GroupingKeys)
}

// selectsIn returns all SELECTs in a statement, including the operands of set operations.
func selectsIn(statement *ast.Node) (all []*ast.SelectStmt) {
	var add func(*ast.SelectStmt)
	add = func(query *ast.SelectStmt) {
		if query != nil {
			all = append(all, query)
			add(query.Larg)
			add(query.Rarg)
		}
	}
	parse.Walk(statement, func(n *ast.Node) bool {
		add(n.GetSelectStmt())
		return true
	})
	return all
}

// groupingKeys returns the expressions that the elements of GROUP BY list, with repetitions.
func groupingKeys(elements []*ast.Node) (all []*ast.Node) {
	for _, n := range elements {
		switch set, row := n.GetGroupingSet(), n.GetRowExpr(); {
		case set != nil:
			all = append(all, groupingKeys(set.Content)...)
		case row.GetRowFormat() == ast.CoercionForm_COERCE_IMPLICIT_CAST: // a list in parentheses
			all = append(all, groupingKeys(row.Args)...)
		default:
			all = append(all, n)
		}
	}
	return all
}
