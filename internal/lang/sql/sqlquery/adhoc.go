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
	// Notes has the OnRead.Note of each view that it computes.
	Notes []string
	// Reads names the tables and views that its own text refers to.
	Reads []string
	// Assumptions includes those of the views that it computes.
	Assumptions []sqlexpr.Assumption
	// ComputesViews says that it reads a view that is not stored.
	ComputesViews bool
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
	b.reads = map[*Relation][]string{}
	r := b.computedUnless(b.query(s, nil, nil), (*expr).Volatile)
	if b.failed() {
		return nil
	}
	for _, c := range r.columns {
		q.Results = append(q.Results, Result{c.Value, c.name})
	}
	q.ComputesViews = len(b.views) > 0
	q.Rows, q.Order = b.sorted(r.node, r.order)
	q.Assumptions = b.Assumptions()
	q.Reads = b.reads[nil]
	return q
}

// outermost is the SELECT of an AdHoc. It is zero for a query of a pipeline.
type outermost struct {
	*AdHoc
	stmt *ast.SelectStmt
}

// TypesOf returns the types that an ad hoc query can name: the declared ones, and the enums and opaque types of the
// catalog's columns. Those replace declared ones of the same name, because they describe what is stored.
func TypesOf(catalog []*Relation, declared sqlexpr.Types) sqlexpr.Types {
	all := sqlexpr.Types{}
	for _, r := range catalog {
		for _, c := range r.Columns {
			all.Add(c.Type)
		}
	}
	for name, t := range declared { // order: each has its own entry
		if all[name] == nil || all[name].Type == t.Type {
			all[name] = t
		}
	}
	return all
}
