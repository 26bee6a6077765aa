package sqlquery

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// names are the tables and columns that a FROM clause, or a part of it, makes visible.
type names struct {
	items   []*item
	columns []*entry // those that need no qualifier, in the order of *
	unknown bool     // there may be further columns
}

// item is a table, a subquery or a function in FROM.
type item struct {
	name    string
	schema  string    // of a table or a view that has no alias; otherwise empty
	table   *Relation // nil unless it is a table or a view
	at      int
	columns []*entry
	system  []*entry     // columns that * leaves out
	key     []algebra.ID // the primary key of a table
	order   []sortKey    // see inputOrder
	scalar  bool         // a function with one result, which the item's name stands for
	unknown bool
	// witness is null exactly where an outer join has no row of the item. It is nil if there always is one, and may be
	// nil if the query does not read the whole row.
	witness *entry
}

// entry is a column that a name can refer to. Its value changes as joins and filters decide whether it can be null.
type entry struct {
	column
	of *item // nil for a column of USING
}

// entries lists all columns, qualified or not. One may occur twice.
func (n names) entries() []*entry {
	all := slices.Clone(n.columns)
	for _, it := range n.items {
		all = append(all, it.columns...)
		all = append(all, it.system...)
		if it.witness != nil {
			all = append(all, it.witness)
		}
	}
	return all
}

func (n names) item(name string) *item {
	if i := slices.IndexFunc(n.items, func(it *item) bool { return it.name == name }); i >= 0 {
		return n.items[i]
	}
	return nil
}

// conflicts reports whether a FROM clause cannot have both items. It can have the tables of two schemas with one name.
func (it *item) conflicts(other *item) bool {
	return it.name == other.name && (it.schema == other.schema || it.schema == "" || other.schema == "")
}

// qualified returns the items that a table's name, with or without a schema before it, can mean.
func (n names) qualified(qualifier []string) []*item {
	return slices.DeleteFunc(slices.Clone(n.items), func(it *item) bool {
		return it.name != qualifier[len(qualifier)-1] || len(qualifier) > 1 && it.schema != qualifier[0]
	})
}

func called(all []*entry, name string) []*entry {
	return slices.DeleteFunc(slices.Clone(all), func(e *entry) bool { return e.name != name })
}

// steps are nodes that wait for their first input.
type steps []*algebra.Node

func (s *steps) add(n *algebra.Node) { *s = append(*s, n) }

// join adds a join with a subquery.
func (s *steps) join(kind algebra.Kind, right *algebra.Node, on ...*expr) {
	s.add(algebra.NewJoin(kind, nil, right, on...))
}

// over returns the steps on top of a node, and empties the list.
func (s *steps) over(n *algebra.Node) *algebra.Node {
	for _, step := range *s {
		if step.Op == algebra.Join {
			n = step.On(n, step.In[1])
		} else {
			n = step.On(n)
		}
	}
	*s = nil
	return n
}

// scope binds the expressions of one clause. It implements sqlexpr.Scope.
type scope struct {
	*block
	names       names
	parent      *scope
	clause      string // for messages
	inAggregate bool   // the scope is that of the arguments of aggregate functions
	steps       *steps // takes the joins and other nodes that the expressions need

	groups  *grouping // nil unless the expressions are over groups
	windows *windows  // nil if window functions are not allowed
	sets    *setCalls // nil if set-returning functions are not allowed

	evaluatedOnce bool // its expression is not evaluated for rows, so it can have no steps

	own, foreign int // how many references were to its own columns, and to those of enclosing queries
}

// scope returns a scope over the given names.
func (k *block) scope(n names, clause string) *scope {
	return &scope{block: k, names: n, parent: k.outer, clause: clause, steps: new(steps)}
}

const partsHint = "write table.column; -> and ->> read the members of jsonb"

// Column implements sqlexpr.Scope.
func (s *scope) Column(ref *ast.ColumnRef) sqlfunc.Value {
	path, at := parse.Names(ref.Fields), int(ref.Location)
	switch {
	case ref.Fields[len(path)-1].GetAStar() != nil:
		return s.Errorf(pgerror.FeatureNotSupported, at, "list the columns",
			"%s is allowed only as a whole item of the SELECT list", strings.Join(path, "."))
	case len(path) > 3:
		return s.Errorf(pgerror.SyntaxError, at, partsHint, "%s has too many parts", strings.Join(path, "."))
	}
	for owner := s; owner != nil; owner = owner.parent {
		found, final := owner.find(path)
		switch {
		case len(found) > 1:
			return s.Errorf(pgerror.AmbiguousColumn, at, qualifiers(found),
				"column %s is ambiguous", strings.Join(path, "."))
		case len(found) == 1:
			return s.readFrom(owner, found[0], at)
		case final != nil && !final.unknown:
			known, name := namesOf(final.columns), path[len(path)-1]
			return s.Errorf(pgerror.UndefinedColumn, at, cmp.Or(sqlexpr.Suggest(name, known), "it has "+strings.Join(known, ", ")),
				"%s has no column %s", final.name, name)
		case final != nil, len(path) == 1 && owner.names.unknown:
			return sqlfunc.Value{}
		}
	}
	if v, ok := s.NamedArgument(ref); ok {
		return v
	}
	return s.noColumn(path, at)
}

// find returns the columns of the scope that a name can mean. final is the item that a qualifier names, if there is one.
func (s *scope) find(path []string) (found []*entry, final *item) {
	if last := len(path) - 1; last > 0 {
		for _, it := range s.names.qualified(path[:last]) {
			found = slices.Concat(found, called(it.columns, path[last]), called(it.system, path[last]))
			final = it
		}
		return found, final
	}
	it := s.names.item(path[0])
	found = called(s.names.columns, path[0])
	if len(found) == 0 && it != nil && it.scalar {
		return it.columns, nil
	}
	if len(found) == 0 {
		for _, table := range s.names.items {
			found = append(found, called(table.system, path[0])...)
		}
	}
	return found, nil
}

// readFrom returns the value of a column of owner, which is s or a scope that encloses it, and counts the reference.
func (s *scope) readFrom(owner *scope, e *entry, at int) sqlfunc.Value {
	s.countReference(owner)
	return owner.read(e, at)
}

func (s *scope) countReference(owner *scope) {
	for inner := s; inner != owner; inner = inner.parent {
		inner.foreign++
	}
	owner.own++
}

// read returns the value of one of the scope's columns.
func (s *scope) read(e *entry, at int) sqlfunc.Value {
	e.origin.recordRead()
	if s.groups != nil && !e.Bad() {
		return s.groups.read(e, at).WithCollation(e.Collation)
	}
	return e.Value
}

// firstOf lists as many names as fit in a hint.
func firstOf(names []string) string {
	const most = 12
	if len(names) > most {
		names = append(names[:most:most], "…")
	}
	return strings.Join(names, ", ")
}

func (s *scope) noColumn(path []string, at int) sqlfunc.Value {
	var tables, columns []string
	var cause ColumnError
	for o := s; o != nil; o = o.parent {
		columns = append(columns, namesOf(o.names.columns)...)
		for _, it := range o.names.items {
			tables = append(tables, it.name)
			if it.table != nil {
				cause.InScope = append(cause.InScope, it.table.Name)
			}
		}
	}
	dotted := slices.IndexFunc(columns, func(name string) bool { return strings.EqualFold(name, strings.Join(path, ".")) })
	switch {
	case len(path) > 1 && dotted >= 0:
		return s.Errorf(pgerror.UndefinedTable, at,
			"write "+parse.Identifier(columns[dotted])+", with the double quotes, for the column of that name",
			"there is no table %s here", strings.Join(path[:len(path)-1], "."))
	case len(path) == 3 && slices.Contains(tables, path[0]):
		return s.Errorf(pgerror.UndefinedTable, at, partsHint, "%s has too many parts", strings.Join(path, "."))
	case len(path) == 3:
		return s.Errorf(pgerror.UndefinedTable, at, "a table that has an alias is known only by that",
			"there is no table %s.%s here", path[0], path[1])
	case len(path) == 2 && slices.Contains(columns, path[0]):
		return s.Errorf(pgerror.UndefinedTable, at, "write "+path[0]+"->'"+path[1]+"' for a member of jsonb",
			"%s is a column, not a table", path[0])
	case len(path) == 2:
		return s.Errorf(pgerror.UndefinedTable, at, cmp.Or(sqlexpr.Suggest(path[0], tables), "a subquery in FROM sees the tables before it only with LATERAL"),
			"there is no table %s here", path[0])
	case slices.Contains(tables, path[0]):
		return s.Errorf(pgerror.FeatureNotSupported, at, "list its columns, or write to_jsonb("+path[0]+")",
			"%s is a whole row, which can only be counted, tested for null or converted to JSON", path[0])
	}
	hint := sqlexpr.Suggest(path[0], columns)
	if slices.ContainsFunc(s.stmt.TargetList, func(n *ast.Node) bool { return n.GetResTarget().Name == path[0] }) {
		hint = "the names of the SELECT list are not visible here; repeat the expression, or put the query in a subquery"
	} else if hint == "" && strings.HasPrefix(s.File.Text[at:], `"`) {
		hint = "a text is written in single quotes"
	} else if hint == "" && len(columns) > 0 && s.outermost.AdHoc == nil {
		hint = "a query sees only the columns that this file declares, here " + firstOf(columns)
	}
	return s.ErrorOf(pgerror.UndefinedColumn, &cause, at, hint, "there is no column %s", path[0])
}

func namesOf(all []*entry) (list []string) {
	for _, e := range all {
		list = append(list, e.name)
	}
	return list
}

// qualifiers returns the hint for an ambiguous name.
func qualifiers(all []*entry) string {
	var choices []string
	for _, e := range all {
		if e.of == nil || e.of.name == "" {
			continue
		}
		choice := e.of.name + "." + e.name
		if slices.ContainsFunc(all, func(o *entry) bool { return o.of != nil && o.of.name == e.of.name && !o.of.conflicts(e.of) }) {
			choice = e.of.schema + "." + choice
		}
		if !slices.Contains(choices, choice) {
			choices = append(choices, choice)
		}
	}
	if len(choices) < 2 {
		return "give the columns different names with AS"
	}
	return "write " + strings.Join(choices, " or ")
}

// Aggregate implements sqlexpr.Scope.
func (s *scope) Aggregate(call *ast.FuncCall) sqlfunc.Value {
	if s.groups == nil {
		hint := ""
		if s.clause == "WHERE" {
			hint = "put the condition in HAVING"
		}
		return s.Errorf(pgerror.GroupingError, int(call.Location), hint,
			"aggregate functions are not allowed in %s", s.clause)
	}
	defer s.enterCall(call)()
	return s.groups.aggregate(call)
}

// Window implements sqlexpr.Scope.
func (s *scope) Window(call *ast.FuncCall) sqlfunc.Value {
	if s.windows == nil {
		code := pgerror.WindowingError
		if s.inAggregate {
			code = pgerror.GroupingError
		}
		return s.Errorf(code, int(call.Location), "compute it in a subquery",
			"window functions are not allowed in %s", s.clause)
	}
	defer s.enterCall(call)()
	return s.windows.call(call)
}

// enterCall sets callAt, and returns the function that restores it.
func (b *binder) enterCall(call *ast.FuncCall) (leave func()) {
	outer := b.callAt
	b.callAt = int(call.Location)
	return func() { b.callAt = outer }
}

// Other implements sqlexpr.Scope.
func (s *scope) Other(n *ast.Node) (sqlfunc.Value, bool) {
	switch {
	case n.GetGroupingFunc() != nil && s.groups != nil:
		return s.groups.mask(n.GetGroupingFunc()), true
	case s.isWindowTiming(n.GetFuncCall()):
		return s.windowTiming(n.GetFuncCall()), true
	case n.GetFuncCall() == nil || s.sets == nil:
		return sqlfunc.Value{}, false
	}
	return s.setResult(n.GetFuncCall()), true
}

// Bound implements sqlexpr.Scope.
func (s *scope) Bound(n *ast.Node, v sqlfunc.Value) sqlfunc.Value {
	if call := n.GetFuncCall(); call != nil && v.X.IsVolatileCall() {
		return s.callOnce(call, v)
	}
	if s.groups != nil && !v.Bad() {
		return s.groups.replace(v)
	}
	return v
}

// checked reports the columns that a value over groups reads although they are not grouped by.
func (s *scope) checked(v sqlfunc.Value) sqlfunc.Value {
	if s.groups != nil && !v.Bad() && !s.groups.check(v.X.Columns()) {
		return sqlfunc.Value{}
	}
	return v
}

// value binds a whole expression.
func (s *scope) value(n *ast.Node) sqlfunc.Value { return s.checked(s.Value(n, s)) }
