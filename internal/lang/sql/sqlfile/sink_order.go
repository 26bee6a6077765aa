package sqlfile

import "github.com/sqlc-dev/oliphant/ast"

// warnOfOrder warns if the ORDER BY of a sink's query has no effect. With LIMIT, OFFSET or DISTINCT ON, it selects rows.
func (r *reader) warnOfOrder(sink string, s *ast.SelectStmt) {
	if len(s.GetSortClause()) == 0 {
		return
	}
	isSet := func(n *ast.Node) bool { return n.GetNode() != nil && !n.GetAConst().GetIsnull() } // LIMIT ALL is a null
	hasDistinctOn := len(s.DistinctClause) > 0 && isSet(s.DistinctClause[0])
	if !isSet(s.LimitCount) && !isSet(s.LimitOffset) && !hasDistinctOn {
		r.warnf("sink %s ignores its ORDER BY, because it writes rows as they are computed; "+
			"remove it and sort when you read the destination, or use a materialized view", sink)
	}
}
