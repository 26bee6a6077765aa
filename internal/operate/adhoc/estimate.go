package adhoc

import (
	"context"
	"fmt"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/pebblestate"
)

// With use_remote_estimate, postgres_fdw sends an EXPLAIN for each way to read a foreign table, and reads the costs at the
// end of the first line. That is how it learns that a join can look up its rows.

// columnWidth is the assumed size of a value, in bytes.
const columnWidth = 16

// explainWithCosts is compiled.explain with those costs.
func (e *Engine) explainWithCosts(ctx context.Context, snap *pebblestate.Snapshot, s *statement, q *compiled) ([]string, error) {
	generic := *s
	generic.query = parse.Clone(s.query)
	if len(q.params) == 0 && replacePlaceholders(generic.query) {
		// Some places take no parameter. The query as it is written then stands.
		if other, err := e.compileGeneric(ctx, q.catalog, &generic, nil); err == nil && other.plan != nil {
			q = other
		}
	}
	x, err := q.plan.Estimate(ctx, snap)
	if err != nil {
		return nil, err
	}
	lines := q.explain()
	lines[0] += fmt.Sprintf("  (cost=0.00..%.2f rows=%.0f width=%d)", x.Cost, x.Rows, x.Columns*columnWidth)
	return lines, nil
}

// replacePlaceholders turns each (SELECT null::type)::type into a parameter, and reports whether there was one.
// postgres_fdw writes that for a value which it will know only later. Taken as a null, it would match no row and cost nothing.
func replacePlaceholders(query *ast.SelectStmt) bool {
	var count int32
	parse.Walk(&ast.Node{Node: &ast.Node_SelectStmt{SelectStmt: query}}, func(n *ast.Node) bool {
		if cast := n.GetTypeCast(); selectsNull(cast.GetArg().GetSubLink()) {
			count++
			cast.Arg = &ast.Node{Node: &ast.Node_ParamRef{ParamRef: &ast.ParamRef{Number: count}}}
		}
		return true
	})
	return count > 0
}

func selectsNull(link *ast.SubLink) bool {
	s := link.GetSubselect().GetSelectStmt()
	if link.GetSubLinkType() != ast.SubLinkType_EXPR_SUBLINK || len(s.GetTargetList()) != 1 || len(s.FromClause) > 0 {
		return false
	}
	return s.TargetList[0].GetResTarget().GetVal().GetTypeCast().GetArg().GetAConst().GetIsnull()
}
