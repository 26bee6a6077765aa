package sqlquery

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// This file describes the parts of a query for algebra.Node.Written and Within.

func construct(kind algebra.ConstructKind, text string, at int) *algebra.Construct {
	return &algebra.Construct{Kind: kind, Text: text, At: at}
}

// constantRows returns the row from which a construct that reads no table starts.
func constantRows(text string, at int) *algebra.Node {
	n := single()
	n.Written = construct(algebra.Constants, text, at)
	return n
}

// writtenGrouping describes why a SELECT has groups. sets is the number of its grouping sets.
func (k *block) writtenGrouping(sets int) *algebra.Construct {
	switch {
	case sets > 1:
		return construct(algebra.GroupingSets, "GROUP BY with several grouping sets", k.offset(k.stmt.GroupClause[0]))
	case len(k.stmt.GroupClause) > 0:
		return construct(algebra.GroupBy, "GROUP BY", k.offset(k.stmt.GroupClause[0]))
	}
	for _, call := range k.functionCalls() {
		if call.Over == nil && k.CallsAggregate(call) {
			return construct(algebra.TotalAggregate, sqlexpr.FuncName(call)+"() without GROUP BY", int(call.Location))
		}
	}
	return construct(algebra.TotalAggregate, "HAVING without GROUP BY", k.offset(k.stmt.HavingClause))
}

// writtenLimit describes the LIMIT or the OFFSET of a query that has one.
func (k *block) writtenLimit() *algebra.Construct {
	if k.stmt.LimitCount == nil {
		return construct(algebra.LimitClause, "OFFSET", k.offset(k.stmt.LimitOffset))
	}
	return construct(algebra.LimitClause, "LIMIT", k.offset(k.stmt.LimitCount))
}

func writtenWindowCall(call *ast.FuncCall) *algebra.Construct {
	name, at := sqlexpr.FuncName(call), int(call.Location)
	switch name {
	case "session_start":
		return construct(algebra.SessionStart, "session_start()", at)
	case "row_number", "rank", "dense_rank":
		return construct(algebra.RankFunction, name+"()", at)
	}
	return construct(algebra.WindowFunction, "the window function "+name+"()", at)
}

func writtenSubquery(link *ast.SubLink) *algebra.Construct {
	return construct(algebra.Subquery, "the subquery", int(link.Location))
}

// addWithin adds a subquery to the Within of the inputs of a tree that only this binder has.
func addWithin(n *algebra.Node, subquery *algebra.Construct) {
	if n.IsInput() {
		n.Within = append(slices.Clip(n.Within), subquery)
		return
	}
	for _, in := range n.In {
		addWithin(in, subquery)
	}
}
