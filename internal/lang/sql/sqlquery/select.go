package sqlquery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

type expr = scalar.Expr

// block binds the clauses of one query.
type block struct {
	*binder
	stmt  *ast.SelectStmt
	outer *scope
	with  *commonTable

	results []*target // of a SELECT, once FROM has been bound
}

// target is a result of a SELECT, with * expanded.
type target struct {
	column
	node  *ast.Node // nil for a column of *
	entry *entry    // the column of *
	owner *scope    // of that column, if it belongs to an enclosing query
	key   *groupKey // if GROUP BY names it
}

func (t *target) bind(s *scope) sqlfunc.Value {
	switch {
	case t.owner != nil:
		return s.checked(s.readFrom(t.owner, t.entry, t.at))
	case t.entry != nil:
		return s.checked(s.read(t.entry, t.at))
	}
	return s.checked(s.Bind(t.node, s))
}

// selection binds a SELECT.
func (k *block) selection() relation {
	k.checkWindowNames()
	from := k.from()
	node := k.scope(from.names, "WHERE").filter(from.node, k.stmt.WhereClause)
	targets, unknown := k.targets(from.names)
	k.results = targets
	s := k.scope(from.names, "the SELECT list")
	if k.aggregates() {
		s.groups = k.groupBy(node, from.names, targets)
	}
	having, arguments := *s, *s
	having.clause, having.steps = "HAVING", new(steps)
	arguments.clause, arguments.steps = "the arguments of a window function", new(steps)
	having.condition(k.stmt.HavingClause)
	s.windows, s.sets = &windows{scope: &arguments}, new(setCalls)
	r := relation{node: single(), unknown: unknown}
	for _, t := range targets {
		if t.key != nil {
			t.Value = t.key.result
		} else {
			t.Value = t.bind(s)
		}
		r.columns = append(r.columns, t.column)
	}
	positions := s.sets.order()
	if len(positions) > 0 && k.volatile && !k.failed() { // a call is made for each row of the sets
		s.advanceSets(positions[0].X.Column)
	}
	s.sets = nil
	order := s.orderBy(k.stmt.SortClause, r)
	distinctOn := s.distinctOn(r, order)
	if k.stmt.LimitOption != ast.LimitOption_LIMIT_OPTION_WITH_TIES && (len(k.stmt.DistinctClause) == 0 || distinctOn != nil) {
		order = slices.Concat(order, s.inheritedOrder(), positions)
	}
	if !k.failed() {
		if s.groups != nil {
			node = s.groups.build()
		}
		later := slices.Concat(reads(r.values()...), reads(valuesOf(order)...), reads(distinctOn...))
		for _, step := range *s.steps {
			later = append(later, readBy(step)...)
		}
		node = arguments.steps.over(having.steps.over(node))
		if len(s.windows.all) > 0 {
			node = k.settled(node)
		}
		r.node = s.steps.over(s.windows.build(node, later))
	}
	if distinctOn != nil && !k.failed() {
		r.node = k.top(r, distinctOn, order, algebra.RowNumber, 1)
		r.node.Written = construct(algebra.DistinctOn, "DISTINCT ON", k.offset(k.stmt.DistinctClause[0]))
	} else if len(k.stmt.DistinctClause) > 0 && distinctOn == nil {
		r = k.distinct(r, order, construct(algebra.SelectDistinct, "SELECT DISTINCT", k.locate(k.stmt)))
	}
	return k.limit(r, order)
}

// reads lists the columns that values read.
func reads(values ...sqlfunc.Value) (all []algebra.ID) {
	for _, v := range values {
		all = append(all, v.X.Columns()...)
	}
	return all
}

// starred returns the item that a name such as t.* refers to. owner is its scope if it belongs to an enclosing query.
func (k *block) starred(from names, path []string, at int) (_ *item, owner *scope) {
	qualifier := path[:len(path)-1]
	found := from.qualified(qualifier)
	for outer := k.outer; len(found) == 0 && outer != nil; outer = outer.parent {
		found, owner = outer.names.qualified(qualifier), outer
	}
	switch len(found) {
	case 1:
		return found[0], owner
	case 0:
		k.scope(from, "").noColumn(path, at)
	default:
		k.Errorf(pgerror.AmbiguousAlias, at, "write its schema before it", "FROM has two tables named %s", path[0])
	}
	return &item{unknown: true}, owner
}

// targets expands the SELECT list. unknown is true if * may stand for further columns.
func (k *block) targets(from names) (all []*target, unknown bool) {
	for _, n := range k.stmt.TargetList {
		t := n.GetResTarget()
		fields, at := t.Val.GetColumnRef().GetFields(), int(t.Location)
		if len(fields) == 0 || len(fields) > 3 || fields[len(fields)-1].GetAStar() == nil {
			all = append(all, &target{column: column{name: cmp.Or(t.Name, sqlexpr.ColumnName(t.Val)), at: at}, node: t.Val})
			continue
		}
		entries, open := from.columns, from.unknown
		var owner *scope
		if len(fields) > 1 {
			var it *item
			it, owner = k.starred(from, parse.Names(fields), at)
			entries, open = it.columns, it.unknown
		} else if len(k.stmt.FromClause) == 0 {
			k.Errorf(pgerror.SyntaxError, at, "", "SELECT * needs a FROM clause")
			open = true
		}
		for _, e := range entries {
			all = append(all, &target{column: column{name: e.name, at: at, placedBy: e.placedBy}, entry: e, owner: owner})
		}
		unknown = unknown || open
	}
	return all, unknown
}

// aggregates reports whether the query has groups.
func (k *block) aggregates() bool {
	return len(k.stmt.GroupClause) > 0 || k.stmt.HavingClause != nil || slices.ContainsFunc(k.functionCalls(), func(call *ast.FuncCall) bool {
		return call.Over == nil && k.CallsAggregate(call)
	})
}

// functionCalls lists the calls in the clauses that may have aggregates, without those in subqueries.
func (k *block) functionCalls() (all []*ast.FuncCall) {
	s := k.stmt
	for _, n := range slices.Concat(s.TargetList, []*ast.Node{s.HavingClause}, s.SortClause, s.DistinctClause, s.WindowClause) {
		all = append(all, sqlexpr.Calls(n)...)
	}
	return all
}

// filter applies a WHERE clause, and notes which columns can no longer be null.
func (s *scope) filter(n *algebra.Node, where *ast.Node) *algebra.Node {
	conditions := s.condition(where)
	if s.failed() {
		return n
	}
	for _, e := range s.names.entries() {
		if e.X.Type.Nullable && slices.ContainsFunc(conditions, func(c *expr) bool {
			return sqlfunc.Rejects(c, func(id algebra.ID) bool { return id == e.X.Column })
		}) {
			e.Value = withNulls(e.Value, false)
		}
	}
	return s.steps.over(n)
}

// condition adds the steps of a WHERE or HAVING clause, and returns the conditions of its filters. A term of its AND that
// is a subquery becomes a semi or anti join.
func (s *scope) condition(n *ast.Node) (all []*expr) {
	if n == nil {
		return nil
	}
	if and := n.GetBoolExpr(); and.GetBoolop() == ast.BoolExprType_AND_EXPR && !s.isGroupedWhole(n) {
		for _, term := range and.Args {
			all = append(all, s.condition(term)...)
		}
		return all
	}
	inner, negated := n, false
	for inner.GetBoolExpr().GetBoolop() == ast.BoolExprType_NOT_EXPR {
		inner, negated = inner.GetBoolExpr().Args[0], !negated
	}
	if link := s.AsSubquery(inner); link != nil && isQuantified(link) {
		s.semiJoin(link, negated)
		return nil
	}
	c := s.Condition(n, s, s.clause)
	if s.groups != nil {
		s.groups.check(c.Columns())
	}
	all = []*expr{c}
	if !s.failed() {
		s.steps.add(&algebra.Node{Op: algebra.Filter, Exprs: all})
	}
	return all
}

// isGroupedWhole reports whether a conjunction in HAVING is a key of GROUP BY, and its terms are not.
func (s *scope) isGroupedWhole(and *ast.Node) bool {
	isCondition := func(k *groupKey) bool { return k.value.Type == sqlfunc.Bool }
	if s.groups == nil || !slices.ContainsFunc(s.groups.keys, isCondition) || !s.isOverOneRow(and) {
		return false
	}
	ungrouped := func(n *ast.Node) bool {
		return slices.ContainsFunc(s.Condition(n, s, s.clause).Columns(), s.groups.isUngrouped)
	}
	return !ungrouped(and) && slices.ContainsFunc(and.GetBoolExpr().Args, ungrouped)
}

// isOverOneRow reports whether an expression has no subquery, and calls only built-in scalar functions. Binding it then adds
// nothing to the query, so it may be bound more than once.
func (b *binder) isOverOneRow(n *ast.Node) bool {
	ok := !b.callsSetOrRoutine(n)
	parse.Walk(n, func(n *ast.Node) bool {
		if call := n.GetFuncCall(); call != nil {
			ok = ok && call.Over == nil && !b.CallsAggregate(call)
		}
		ok = ok && n.GetSubLink() == nil && n.GetGroupingFunc() == nil
		return ok
	})
	return ok
}

// same reports whether two values are computed in the same way.
func same(a, b sqlfunc.Value) bool {
	return !a.Bad() && !b.Bad() && a.Type == b.Type && a.Collation.Name == b.Collation.Name && sqlfunc.Same(a.X, b.X)
}

// position returns the index of the result that an item of ORDER BY, GROUP BY or DISTINCT ON names by its number or
// its name, or repeats. It returns -1 for any other expression, and ok = false after a mistake.
func (k *block) position(n *ast.Node, results []column, unknown bool, clause string) (index int, ok bool) {
	if c := n.GetAConst(); c != nil {
		number := int(c.GetIval().GetIval())
		if number >= 1 && number <= len(results) {
			return number - 1, true
		}
		if !unknown {
			code := pgerror.InvalidColumnReference
			if c.GetIval() == nil {
				code = pgerror.SyntaxError
			}
			k.Errorf(code, int(c.Location), "",
				"a constant in %s must be the number of a result, from 1 to %d", clause, len(results))
		}
		return 0, false
	}
	if i := k.sameResult(n); i >= 0 {
		return i, true
	}
	path, index := parse.Names(n.GetColumnRef().GetFields()), -1
	for i, c := range results {
		switch {
		case len(path) != 1 || c.name != path[0]:
		case index < 0:
			index = i
		case !same(c.Value, results[index].Value):
			k.Errorf(pgerror.AmbiguousColumn, k.offset(n), "use its number",
				"%s in %s is ambiguous", strings.Join(path, "."), clause)
			return 0, false
		}
	}
	return index, true
}

// distinct removes equal rows. It updates the values of the order, which must be among the results.
func (k *block) distinct(r relation, order []sortKey, written *algebra.Construct) relation {
	var positions []int
	for i, c := range r.columns {
		r.columns[i].Value = k.Ordered(k.typed(c.Value, c.at), c.at)
	}
	for _, o := range order {
		i := slices.IndexFunc(r.columns, func(c column) bool { return same(c.Value, o.Value) })
		positions = append(positions, i)
		if i < 0 && !k.failed() {
			k.Errorf(pgerror.InvalidColumnReference, o.at, "add it to the list, or use GROUP BY",
				"with SELECT DISTINCT, ORDER BY takes only what the SELECT list has")
		}
	}
	if k.failed() {
		return r
	}
	g := &grouping{binder: k.binder, input: r.node, construct: written}
	for i, c := range r.columns {
		r.columns[i].Value = g.key(c.Value, c.name).result
	}
	for i, at := range positions {
		order[i].Value = k.Locale.Keyed(r.columns[at].Value)
	}
	r.node = g.groups()
	return r
}
