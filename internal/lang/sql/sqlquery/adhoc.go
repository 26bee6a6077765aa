package sqlquery

import (
	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// AdHoc is a bound query whose rows go to a reader. Unlike a view it has an order, which the reader applies.
type AdHoc struct {
	Rows    *algebra.Node
	IDs     *algebra.Columns
	Results []Result // over Rows
	Order   []algebra.Sort
	// The reader skips Offset rows, and then takes Limit rows. They read no column, and are nil if they are missing.
	Offset, Limit *scalar.Expr
}

// Result is a column of an ad hoc query. Several may have the same name.
type Result struct {
	sqlfunc.Value
	Name string
}

// BindAdHoc is Bind for a SELECT that is not part of a pipeline.
func BindAdHoc(exprs *sqlexpr.Binder, catalog []*Relation, s *ast.SelectStmt) *AdHoc {
	q := &AdHoc{IDs: &algebra.Columns{Limit: exprs.Limit, Once: true}}
	b := &binder{Binder: exprs, ids: q.IDs, catalog: catalog, views: map[*Relation]relation{}, outermost: outermost{AdHoc: q, stmt: s}}
	b.declareTypes()
	r := b.computed(b.query(s, nil, nil))
	if b.failed() {
		return nil
	}
	for _, c := range r.columns {
		q.Results = append(q.Results, Result{c.Value, c.name})
	}
	q.Rows, q.Order = b.sorted(r.node, r.order)
	return q
}

// declareTypes lets casts also name the enums and the opaque types that the catalog's columns have. They replace those of
// the same name in the file, because they describe what is stored.
func (b *binder) declareTypes() {
	declared := b.Types
	b.Types = sqlexpr.Types{}
	for _, r := range b.catalog {
		if r.System { // these have many columns, and only built-in types
			continue
		}
		for _, c := range r.Columns {
			b.Types.Add(c.Type)
		}
	}
	for name, t := range declared { // order: each has its own entry
		if b.Types[name] == nil {
			b.Types[name] = t
		}
	}
}

// outermost is the SELECT of an AdHoc. It is zero for a query of a pipeline.
type outermost struct {
	*AdHoc
	stmt *ast.SelectStmt
}
