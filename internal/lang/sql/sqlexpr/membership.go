package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// rowList groups the items of (a, b) IN (...) that need the same type conversions of the row (a, b).
type rowList struct {
	row   operand
	items []operand
}

// inRows returns the tests of a row against those items that read no column, and the other items. The size of the tests
// and their time for a row do not depend on the number of items.
func (b *Binder) inRows(x operand, items []operand, at int) (tests []sqlfunc.Value, others []operand) {
	var lists []*rowList
	for _, item := range items {
		if b.exhausted() {
			return []sqlfunc.Value{{}}, nil
		}
		row, converted, ok := b.comparableRows(x, item)
		if !ok {
			others = append(others, item)
			continue
		}
		i := slices.IndexFunc(lists, func(l *rowList) bool { return slices.EqualFunc(l.row, row, isSameValue) })
		if i < 0 {
			i = len(lists)
			lists = append(lists, &rowList{row: row})
		}
		lists[i].items = append(lists[i].items, converted)
	}
	for _, l := range lists {
		tests = append(tests, b.inRowList(l, at))
	}
	return tests, others
}

func isSameValue(a, b sqlfunc.Value) bool { return a.Type == b.Type && (a.X == b.X || a.X.Equal(b.X)) }

// comparableRows converts a row and an item for their comparison. ok is false if the item is not only constants and
// parameters, or has a mistake, which an ordinary comparison then reports.
func (b *Binder) comparableRows(x, item operand) (row, converted operand, ok bool) {
	if len(x) != len(item) || anyBad(x...) || anyBad(item...) {
		return nil, nil, false
	}
	for i := range x {
		l, r, err := b.Locale.Comparable("=", x[i], item[i])
		if err != nil || !l.X.Deterministic() || r.X.Op != scalar.Constant && !isOfParameters(r) {
			return nil, nil, false
		}
		row = append(row, l)
		converted = append(converted, r)
	}
	return row, converted, true
}

// inRowList first tests each column against its own values. That changes no result, but lets a scan use a key or an index.
func (b *Binder) inRowList(l *rowList, at int) sqlfunc.Value {
	var terms []sqlfunc.Value
	for i, x := range l.row {
		if x.X.Op != scalar.Column || !x.Type.IsKey() || !sqlfunc.IsHashable(x.X) {
			continue
		}
		var values []sqlfunc.Value
		for _, item := range l.items {
			values = append(values, item[i])
		}
		terms = append(terms, b.inList(x, values, at))
	}
	whole := sqlfunc.InRows(keysOf(l.row), keysOf(slices.Concat(l.items...)))
	return combine(sqlfunc.And, append(terms, sqlfunc.Value{X: whole, Type: sqlfunc.Bool})...)
}

func keysOf(values operand) []*scalar.Expr {
	keys := make([]*scalar.Expr, len(values))
	for i, v := range values {
		keys[i] = sqlfunc.Key(v)
	}
	return keys
}

// AsSubquery returns the subquery that a node is, or nil. In an ad hoc query, it reads x = ANY (ARRAY(SELECT ...)) as
// x = ANY (SELECT ...), which becomes a join, and likewise x <> ALL (ARRAY(SELECT ...)).
func (b *Binder) AsSubquery(n *ast.Node) *ast.SubLink {
	if e := n.GetAExpr(); e != nil {
		return b.withoutArray(e)
	}
	return n.GetSubLink()
}

func (b *Binder) withoutArray(e *ast.A_Expr) *ast.SubLink {
	array := e.Rexpr.GetSubLink()
	if !b.AdHoc || array.GetSubLinkType() != ast.SubLinkType_ARRAY_SUBLINK || e.Lexpr.GetRowExpr() != nil {
		return nil
	}
	link := &ast.SubLink{Testexpr: e.Lexpr, OperName: e.Name, Subselect: array.Subselect, Location: e.Location}
	switch op := unqualified(e.Name); {
	case op == "=" && e.Kind == ast.A_Expr_Kind_AEXPR_OP_ANY:
		link.SubLinkType = ast.SubLinkType_ANY_SUBLINK
	case op == "<>" && e.Kind == ast.A_Expr_Kind_AEXPR_OP_ALL:
		link.SubLinkType = ast.SubLinkType_ALL_SUBLINK
	default:
		return nil
	}
	return link
}
