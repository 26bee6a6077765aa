package sqlfile

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// SpellsKeysAlike reports whether the query that PostgreSQL has printed for a view lacks keys of its grouping sets, of
// which the view has the given number. It prints "SELECT x AS p, x AS q ... GROUP BY p, ROLLUP (q)" with x for both keys,
// which gives other rows.
func SpellsKeysAlike(printed string, keys int) bool {
	if keys < 2 {
		return false
	}
	var listed, repeats int
	for _, query := range selectsIn(printed) {
		plain, sets := splitGroupClause(query.GroupClause)
		if len(sets) == 0 {
			continue
		}
		var earlier []*ast.Node
		for _, unit := range append(unitsOf(sets), plain) {
			for _, key := range unit {
				if slices.ContainsFunc(earlier, func(other *ast.Node) bool { return parse.Equal(other, key) }) {
					repeats++
				}
			}
			earlier = append(earlier, unit...)
		}
		listed += len(earlier)
	}
	return repeats > 0 && listed-repeats < keys
}

// selectsIn returns all SELECTs in a statement, including the operands of set operations.
func selectsIn(sql string) (all []*ast.SelectStmt) {
	var add func(*ast.SelectStmt)
	add = func(query *ast.SelectStmt) {
		if query != nil {
			all = append(all, query)
			add(query.Larg)
			add(query.Rarg)
		}
	}
	walkText(sql, func(n *ast.Node) { add(n.GetSelectStmt()) })
	return all
}

// splitGroupClause separates the plain expressions of GROUP BY from its ROLLUP, CUBE and GROUPING SETS.
func splitGroupClause(clause []*ast.Node) (plain, sets []*ast.Node) {
	for _, n := range clause {
		if n.GetGroupingSet() != nil {
			sets = append(sets, n)
		} else {
			plain = append(plain, n)
		}
	}
	return plain, sets
}

// unitsOf returns the expressions of some grouping sets, in lists whose members are always grouped together. Within such
// a list, it does not matter whether two equal expressions are one key.
func unitsOf(elements []*ast.Node) (units [][]*ast.Node) {
	for _, n := range elements {
		switch set, row := n.GetGroupingSet(), n.GetRowExpr(); {
		case set != nil:
			units = append(units, unitsOf(set.Content)...)
		case row.GetRowFormat() == ast.CoercionForm_COERCE_IMPLICIT_CAST: // a list in parentheses
			units = append(units, row.Args)
		default:
			units = append(units, []*ast.Node{n})
		}
	}
	return units
}
