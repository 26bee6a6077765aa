package sqlquery

import (
	"slices"
	"strconv"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// AdHoc is a bound query whose rows go to a reader. Unlike a view it has an order, which the reader applies.
type AdHoc struct {
	Root  *algebra.Node // an algebra.View of the results, followed by the values to sort them by
	IDs   *algebra.Columns
	Names []string // of the results; they differ
	// Descending has the direction of each value to sort by. Null is the least value.
	Descending []bool
	// The reader skips Offset rows, and then takes Limit rows. A negative Limit is none.
	Offset, Limit int64
}

// BindAdHoc is Bind for a SELECT that is not part of a pipeline.
func BindAdHoc(exprs *sqlexpr.Binder, catalog []*Relation, s *ast.SelectStmt) *AdHoc {
	q := &AdHoc{IDs: &algebra.Columns{Limit: exprs.Limit}, Limit: -1}
	b := &binder{Binder: exprs, ids: q.IDs, catalog: catalog, views: map[*Relation]relation{}, outermost: outermost{AdHoc: q, stmt: s}}
	r := b.computed(b.query(s, nil, nil))
	if len(r.columns) == 0 && !r.unknown {
		b.Errorf(0, "list some after SELECT", "the query has no columns")
	}
	if b.failed() {
		return nil
	}
	for _, c := range r.columns {
		name := c.name
		for n := 2; slices.Contains(q.Names, name); n++ {
			name = c.name + "_" + strconv.Itoa(n)
		}
		q.Names = append(q.Names, name)
	}
	var order []algebra.Sort
	r.node, order = b.sorted(r.node, r.order)
	q.Root = b.stored(&Relation{Name: "query"}, r).node
	for _, o := range order {
		q.Descending = append(q.Descending, o.Descending)
		q.Root.Columns[0], q.Root.Columns[1] = append(q.Root.Columns[0], o.Column), append(q.Root.Columns[1], o.Column)
	}
	return q
}

// outermost is the SELECT of an AdHoc. It is zero for a query of a pipeline.
type outermost struct {
	*AdHoc
	stmt *ast.SelectStmt
}

// maxRanked is the highest limit for which a top-N is cheaper than sorting all rows.
const maxRanked = 1000

// takesLimit reports whether the LIMIT and the OFFSET of the SELECT are left to the reader.
func (o *outermost) takesLimit(order []sortKey, ranking algebra.Ranking, offset, count int64, limited bool) bool {
	if ranking != algebra.RowNumber || limited && len(order) > 0 && max(offset, count) <= maxRanked {
		return false
	}
	o.Offset = offset
	if limited {
		o.Limit = count
	}
	return true
}
