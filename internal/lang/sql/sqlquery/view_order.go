package sqlquery

import (
	"fmt"
	"slices"
	"sync"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// The stored rows of a view have no order. This file lets a plain read sort them by the view's ORDER BY.

// OrderColumn is a key of an order of a view's rows.
type OrderColumn struct {
	Position               int // among the view's columns
	Descending, NullsFirst bool
	Collation              string // that an index names in place of the column's; usually empty
}

// ViewOrder says how readers apply the ORDER BY of a stored view.
type ViewOrder struct {
	// Columns are all of the view's, and Keys is its Query.Order.
	Columns []Column
	Keys    []OrderColumn
	// If Keys is only a part of the ORDER BY, readers prefer Copy or OnRead. Copy names a view from BindWithSortKeys,
	// which stores all keys. OnRead computes keys that cannot be maintained.
	Copy   string
	OnRead *OnRead
}

// BindWithSortKeys binds a copy of a materialized view under another name. After the view's own columns, it has the keys
// of its ORDER BY that are not among those. own is the number of the former. The view itself does not compute those keys,
// so they must not fail its rows: they are null instead.
func BindWithSortKeys(exprs *sqlexpr.Binder, catalog []*Relation, view *Relation, name string, own int) *Query {
	wider := *view
	wider.Name = name
	wider.storesSortKeys = true
	return withGuardedKeys(Bind(exprs, catalog, &wider), own)
}

// withGuardedKeys applies guardSortKeys to all bindings of a query, which may be nil.
func withGuardedKeys(q *Query, own int) *Query {
	if q == nil {
		return nil
	}
	if bind := q.WithCopies; bind != nil {
		q.WithCopies = sync.OnceValue(func() *Query { return withGuardedKeys(bind(), own) })
	}
	q.guardSortKeys(own)
	return q
}

// guardSortKeys keeps the columns after the view's own from failing, and orders the result by its columns.
func (q *Query) guardSortKeys(own int) {
	for i := own; i < len(q.Columns); i++ {
		q.Columns[i].NotNull = false
		q.result.columns[i].Value = withNulls(q.result.columns[i].Value, true)
	}
	for i, key := range q.Order {
		q.result.order[i].Value = q.result.columns[key.Position].Value
	}
	partly := *q
	partly.Root = planner.WithOptionalResults(q.Root, own, sqlfunc.CanFail)
	q.ForSplit = &partly
	q.Root = planner.WithOptionalResults(q.Root, own, sqlfunc.CanFailOrOutgrow)
}

// withWrittenOrder sets relation.written for the result of a materialized view. It leaves out the keys that cannot
// matter, because no rows tie in those before them.
func (b *binder) withWrittenOrder(view *Relation, r relation) relation {
	r.written = nil
	if !view.Materialized || b.failed() {
		return r
	}
	var decided []algebra.ID
	for n, key := range r.order {
		if !key.requested || r.node.Unique(decided...) {
			break
		}
		key.Value = key.Comparand()
		i := slices.IndexFunc(r.columns, func(c column) bool { return same(c.Value, key.Value) })
		if i < 0 && view.storesSortKeys {
			i = len(r.columns)
			r.columns = append(r.columns, column{Value: key.Value, name: fmt.Sprintf("(sort key %d)", n+1), at: key.at})
		}
		r.written = append(r.written, OrderColumn{Position: i, Descending: key.descending, NullsFirst: key.nullsFirst})
		if key.X.Op == scalar.Column {
			decided = append(decided, key.X.Column)
		}
	}
	return r
}

// inheritedOrder is inputOrder for the result of a SELECT. The keys stay requested only if it reads one item, and has no
// ORDER BY of its own.
func (s *scope) inheritedOrder() []sortKey {
	order := s.inputOrder()
	from := s.stmt.FromClause
	if len(s.stmt.SortClause) == 0 && len(from) == 1 && from[0].GetJoinExpr() == nil {
		return order
	}
	for i := range order {
		order[i].requested = false
	}
	return order
}

// setResult notes the result of a query, with only the order that its ORDER BY asks for.
func (q *Query) setResult(r relation) {
	r.order = r.order[:len(r.written)]
	q.result = r
	q.Order = r.written
	if i := slices.IndexFunc(r.written, func(c OrderColumn) bool { return c.Position < 0 }); i >= 0 {
		q.Order = r.written[:i]
		q.LacksSortKeys = true
	}
}

// addOrders tells the stored views how they are read in order. A store of an earlier release has no copies or parts for
// that, so exists reports whether it has a state.
func (d *Declarations) addOrders(states []*Relation, exists func(state string) bool) {
	isMissing := func(name string) bool { return !exists(name) }
	for _, r := range states {
		r.order = d.Orders[r.Name]
		switch o := r.order; {
		case o.Copy != "" && exists(o.Copy):
			r.inOrder = withName(states, o.Copy)
		case o.OnRead != nil && !slices.ContainsFunc(o.OnRead.Reads, isMissing):
			r.inOrder = &Relation{Name: r.Name, onRead: o.OnRead, declaredIn: d}
		}
	}
}

// isPlainRead reports whether the query reads nothing but v, and has no order of its own.
func (k *block) isPlainRead(v *ast.RangeVar) bool {
	s := k.stmt
	if len(s.FromClause) != 1 || s.FromClause[0].GetRangeVar() != v || len(s.SortClause) > 0 {
		return false
	}
	return !k.aggregates() || slices.ContainsFunc(k.functionCalls(), sqlexpr.ListsRows)
}

// tableInOrder is like binder.table for a stored view, and also gives the rows the order of the view's ORDER BY.
func (b *binder) tableInOrder(view *Relation, alias string, at int) relation {
	switch {
	case view.inOrder == nil:
	case view.inOrder.onRead != nil:
		r := b.copyOf(b.view(view.inOrder, at))
		r.columns = r.columns[:min(len(r.columns), len(view.Columns))]
		return r
	default:
		r := b.tableInOrder(view.inOrder, alias, at)
		r.columns = r.columns[:min(len(r.columns), len(view.Columns))]
		return r
	}
	r := b.table(view, alias)
	for _, key := range view.order.Keys {
		i := slices.IndexFunc(r.columns, func(c column) bool { return c.name == view.order.Columns[key.Position].Name })
		if i < 0 { // the file has been edited, and the store has not been migrated
			break
		}
		r.order = append(r.order, sortKey{Value: r.columns[i].Value, descending: key.Descending, nullsFirst: key.NullsFirst, at: at})
	}
	return r
}
