package sqlquery

import (
	"math"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
)

// sortKey is an item of ORDER BY.
type sortKey struct {
	sqlfunc.Value
	descending, nullsFirst bool
	at                     int
	requested              bool // an ORDER BY asks for it, so a view with these rows is read by it
}

func valuesOf(order []sortKey) (all []sqlfunc.Value) {
	for _, o := range order {
		all = append(all, o.Value)
	}
	return all
}

// orderBy binds the ORDER BY of a query, whose items may name its results.
func (s *scope) orderBy(items []*ast.Node, results relation) []sortKey {
	keys := s.sortKeys(items, func(n *ast.Node) sqlfunc.Value { return s.resultOrValue(n, results, "ORDER BY") })
	for i := range keys {
		keys[i].requested = true
	}
	return keys
}

func (s *scope) resultOrValue(n *ast.Node, results relation, clause string) sqlfunc.Value {
	switch i, ok := s.position(n, results.columns, results.unknown, clause); {
	case !ok:
		return sqlfunc.Value{}
	case i >= 0:
		return s.typed(results.columns[i].Value, s.offset(n))
	}
	return s.value(n)
}

func (s *scope) sortKeys(items []*ast.Node, bind func(*ast.Node) sqlfunc.Value) (all []sortKey) {
	for _, n := range items {
		by := n.GetSortBy()
		o := sortKey{Value: bind(by.Node), descending: by.SortbyDir == ast.SortByDir_SORTBY_DESC, at: s.offset(by.Node)}
		o.Value = s.Determinate(s.Ordered(o.Value, o.at), o.at)
		if by.SortbyDir == ast.SortByDir_SORTBY_USING {
			s.Errorf(pgerror.FeatureNotSupported, o.at, "write ASC or DESC", "ORDER BY ... USING is not supported")
		}
		o.nullsFirst = by.SortbyNulls == ast.SortByNulls_SORTBY_NULLS_FIRST ||
			o.descending && by.SortbyNulls != ast.SortByNulls_SORTBY_NULLS_LAST
		all = append(all, o)
	}
	return all
}

// distinctOn binds the expressions of DISTINCT ON; nil if there are none.
func (s *scope) distinctOn(results relation, order []sortKey) (all []sqlfunc.Value) {
	for _, n := range s.stmt.DistinctClause {
		isSame := func(by *ast.Node) bool { return parse.Equal(by.GetSortBy().Node, n) }
		switch i := slices.IndexFunc(s.stmt.SortClause, isSame); {
		case n.GetNode() == nil: // a plain DISTINCT has one empty item
		case i >= 0 && s.callsSetOrRoutine(n): // binding it again may give other columns
			all = append(all, order[i].Value)
		default:
			all = append(all, s.Ordered(s.resultOrValue(n, results, "DISTINCT ON"), s.offset(n)))
		}
	}
	missing := slices.Clone(all)
	for _, o := range order {
		if len(missing) > 0 && !s.failed() && !slices.ContainsFunc(all, func(v sqlfunc.Value) bool { return same(v, o.Value) }) {
			s.Errorf(pgerror.InvalidColumnReference, o.at, "list them first",
				"ORDER BY must begin with the expressions of DISTINCT ON")
		}
		missing = slices.DeleteFunc(missing, func(v sqlfunc.Value) bool { return same(v, o.Value) })
	}
	return all
}

// orderedResult applies ORDER BY and LIMIT to the result of a set operation or of VALUES.
func (k *block) orderedResult(r relation) relation {
	if len(k.stmt.SortClause) == 0 {
		return k.limit(r, r.order)
	}
	r = k.computed(r)
	s := k.scope(k.item(r, "", nil, k.at).names, "the ORDER BY of a set operation or of VALUES")
	order := s.orderBy(k.stmt.SortClause, r)
	r.node = s.steps.over(r.node)
	return k.limit(r, order)
}

// limit applies LIMIT and OFFSET, and notes the order for the queries that read the relation.
func (k *block) limit(r relation, order []sortKey) relation {
	r.order = order
	if k.stmt == k.outermost.stmt && k.stmt.LimitOption != ast.LimitOption_LIMIT_OPTION_WITH_TIES {
		k.outermost.Limit = k.rowCountExpr(k.stmt.LimitCount, "LIMIT")
		k.outermost.Offset = k.rowCountExpr(k.stmt.LimitOffset, "OFFSET")
		return r
	}
	count, limited := k.rowCount(k.stmt.LimitCount, "LIMIT")
	offset, _ := k.rowCount(k.stmt.LimitOffset, "OFFSET")
	ranking := algebra.RowNumber
	if k.stmt.LimitOption == ast.LimitOption_LIMIT_OPTION_WITH_TIES {
		ranking = algebra.WithGaps
		if offset > 0 {
			k.Errorf(pgerror.FeatureNotSupported, k.offset(k.stmt.LimitOffset),
				"filter on rank() OVER (ORDER BY ...) in a subquery", "OFFSET is not supported with WITH TIES")
		}
	}
	switch {
	case k.failed(), !limited && offset == 0:
	case limited && count == 0:
		r.node = algebra.Where(r.node, sqlfunc.False())
	default:
		if !limited || count > math.MaxInt64-offset {
			count = -offset // no limit
		}
		r.node = k.top(r, nil, order, ranking, offset+count)
		r.node.Written = k.writtenLimit()
		if offset > 0 {
			r.node = algebra.Where(r.node, sqlfunc.Compare(">", r.node.Into[0].Ref(), algebra.Int(offset)))
		}
	}
	return r
}

// rowCount binds a constant number of rows. ok is false if there is none, or if it is null.
func (k *block) rowCount(n *ast.Node, what string) (count int64, ok bool) {
	switch x := k.rowCountExpr(n, what); {
	case x == nil:
	case x.Op != scalar.Constant:
		k.rowCountVaries(n, what)
	default:
		return x.Value.Int(), true
	}
	return 0, false
}

// negativeCount has the code for a negative number of rows in each clause.
var negativeCount = map[string]pgerror.Code{
	"LIMIT":  pgerror.InvalidRowCountInLimit,
	"OFFSET": pgerror.InvalidRowCountInOffset,
}

// rowCountExpr binds a number of rows that may depend on parameters. It returns nil if there is none, or if it is null.
func (k *block) rowCountExpr(n *ast.Node, what string) *expr {
	if n == nil {
		return nil
	}
	s := k.scope(names{}, what)
	s.evaluatedOnce = true
	switch v := k.Cast(k.Bind(n, s), sqlfunc.Int8, sqlfunc.Assignment, k.offset(n)); {
	case v.Bad():
	case len(v.X.Columns()) > 0:
		k.rowCountVaries(n, what)
	case v.X.Op != scalar.Constant:
		return v.X
	case v.X.Value.IsNull():
	case v.X.Value.Int() < 0:
		k.Errorf(negativeCount[what], k.offset(n), "", "%s must not be negative", what)
	default:
		return v.X
	}
	return nil
}

func (k *block) rowCountVaries(n *ast.Node, what string) {
	k.Errorf(pgerror.FeatureNotSupported, k.offset(n), "filter on row_number() OVER (ORDER BY ...) in a subquery",
		"%s must be a constant", what)
}

// top returns an algebra.Rank over the rows of a relation.
func (k *block) top(r relation, partition []sqlfunc.Value, order []sortKey, ranking algebra.Ranking, limit int64) *algebra.Node {
	n := &algebra.Node{Op: algebra.Rank, Settings: algebra.Settings{Ranking: ranking, Limit: limit}}
	in := r.node
	if ranking != algebra.RowNumber { // the planner may copy the rows to rank them
		in = k.settled(in)
	}
	in, n.Keys = k.keys(in, partition)
	in, n.Order = k.sorted(in, slices.DeleteFunc(slices.Clone(order), func(o sortKey) bool {
		return slices.ContainsFunc(partition, func(v sqlfunc.Value) bool { return same(v, o.Value) })
	}))
	if ranking == algebra.RowNumber {
		n.Ties = k.tiesOf(in, n.Keys, n.Order, reads(r.values()...))
	}
	n.In, n.Into = []*algebra.Node{in}, []algebra.Column{k.ids.New("place", types.Int.Type)}
	return n
}

// keys returns n with columns that are equal where the values are.
func (b *binder) keys(n *algebra.Node, values []sqlfunc.Value) (*algebra.Node, []algebra.ID) {
	var keys []*expr
	for _, v := range values {
		keys = append(keys, sqlfunc.EqualityKey(v))
	}
	n, ids := b.ids.Compute(n, "key", keys...)
	return n, algebra.Distinct(ids...)
}

// sorted returns n with the columns of an order.
func (b *binder) sorted(n *algebra.Node, order []sortKey) (_ *algebra.Node, all []algebra.Sort) {
	add := func(name string, e *expr, descending bool) {
		var id []algebra.ID
		n, id = b.ids.Compute(n, name, e)
		all = append(all, algebra.Sort{Column: id[0], Descending: descending})
	}
	for _, o := range order {
		if o.X.Type.Nullable && o.nullsFirst == o.descending { // null is the least value of an algebra.Sort
			add("is_null", sqlfunc.IsNull(o.X), o.nullsFirst)
		}
		b.NoteOrder(o.Value)
		add("key", b.Locale.OrderKey(o.Value), o.descending)
	}
	return n, all
}

// tiesOf returns algebra.Node.Ties, given the columns that are read later.
func (b *binder) tiesOf(in *algebra.Node, keys []algebra.ID, order []algebra.Sort, later []algebra.ID) []algebra.ID {
	decided := slices.Concat(keys, algebra.Sorted(order))
	if in.Unique(decided...) {
		return nil
	}
	ties := slices.DeleteFunc(algebra.Distinct(later...), func(id algebra.ID) bool { return !in.Has(id) || slices.Contains(decided, id) })
	return b.withoutUncomputed(in, decided, ties)
}
