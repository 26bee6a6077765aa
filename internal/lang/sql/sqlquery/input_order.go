package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// In SQL, the rows of FROM have no order. But PostgreSQL reads a sorted subquery, VALUES and the results of a function in
// their order, and queries rely on that. So that order decides among the rows that tie in LIMIT, DISTINCT ON, OVER and
// aggregates that list their rows.

// inputOrder returns the order in which the rows of a FROM clause are read. It may be empty, and may leave ties.
func (n names) inputOrder() (all []sortKey) {
	for _, it := range n.items {
		all = append(all, it.order...)
	}
	return all
}

// inputOrder returns the order of the scope's input rows, or nil if the scope is over groups.
func (s *scope) inputOrder() []sortKey {
	if s.groups != nil {
		return nil
	}
	return s.names.inputOrder()
}

// byPosition returns the order by a column that numbers the rows.
func byPosition(c algebra.Column) []sortKey {
	return []sortKey{{Value: sqlfunc.Column(c.ID, c.Name, sqlfunc.Int8, false)}}
}

func sortKeysOf(order []sortKey) (all []sqlfunc.SortKey) {
	for _, o := range order {
		all = append(all, sqlfunc.SortKey{Value: o.Value, Descending: o.descending, NullsFirst: o.nullsFirst})
	}
	return all
}

// listOrder returns the order of the rows that tie in the aggregates that list them. If there are several of those, the
// columns that they read break the remaining ties, so that the elements of their lists correspond.
func (s *scope) listOrder() []sqlfunc.SortKey {
	order := s.names.inputOrder()
	lists := slices.DeleteFunc(s.functionCalls(), func(call *ast.FuncCall) bool { return call.Over != nil || !sqlexpr.ListsRows(call) })
	if len(lists) < 2 {
		return sortKeysOf(order)
	}
	for _, call := range lists {
		for _, arg := range call.Args {
			parse.Walk(arg, func(n *ast.Node) bool {
				if row, ok := s.Row(n.GetColumnRef()); ok {
					for _, v := range row.Values {
						order = append(order, sortKey{Value: v})
					}
				} else if n.GetColumnRef() != nil {
					order = append(order, sortKey{Value: s.Value(n, s)})
				}
				return n.GetSubLink() == nil
			})
		}
	}
	return sortKeysOf(order)
}
