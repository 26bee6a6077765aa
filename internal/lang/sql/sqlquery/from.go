package sqlquery

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/window"
)

// source is a FROM clause, or a part of it.
type source struct {
	node *algebra.Node
	names
}

func (k *block) from() source {
	if len(k.stmt.FromClause) == 0 {
		return source{node: constantRows("SELECT without FROM", k.locate(k.stmt))}
	}
	var all source
	for i, n := range k.stmt.FromClause {
		next := k.fromItem(n, all.names)
		all.names = k.both(all.names, next.names)
		if i == 0 {
			all.node = next.node
		} else {
			all.node = algebra.NewJoin(algebra.Inner, all.node, next.node)
		}
	}
	return all
}

// both returns the names of two parts of a FROM clause.
func (k *block) both(left, right names) names {
	for _, it := range right.items {
		if it.name != "" && slices.ContainsFunc(left.items, it.conflicts) {
			k.Errorf(pgerror.DuplicateAlias, it.at, "give one of them an alias",
				"FROM has two tables named %s", it.name)
		}
	}
	return names{slices.Concat(left.items, right.items), slices.Concat(left.columns, right.columns), left.unknown || right.unknown}
}

// fromItem binds a part of FROM. before is what it can read if it is lateral.
func (k *block) fromItem(n *ast.Node, before names) source {
	switch n := n.Node.(type) {
	case *ast.Node_RangeVar:
		s := k.rangeVar(n.RangeVar)
		if !k.ids.Once && !k.failed() {
			addMention(s.node, int(n.RangeVar.Location))
		}
		return s
	case *ast.Node_RangeSubselect:
		s, outer := n.RangeSubselect.Subquery.GetSelectStmt(), k.outer
		if n.RangeSubselect.Lateral {
			outer = k.scope(before, "FROM")
		}
		return k.item(k.computed(k.query(s, outer, k.with)), "", n.RangeSubselect.Alias, k.locate(s))
	case *ast.Node_RangeFunction:
		return k.function(n.RangeFunction, before)
	case *ast.Node_JoinExpr:
		return k.join(n.JoinExpr, before)
	}
	if clause := parse.AsSystemTime(n); clause != nil {
		k.refuseSystemTime(clause)
		return k.fromItem(clause.Table, before)
	}
	k.Errorf(pgerror.FeatureNotSupported, k.offset(n), "",
		"FROM takes only tables, subqueries, functions and joins; TABLESAMPLE, XMLTABLE and JSON_TABLE are not supported")
	sampled := n.GetRangeTableSample().GetRelation().GetRangeVar()
	alias := cmp.Or(sampled.GetAlias(), n.GetRangeTableFunc().GetAlias(), n.GetJsonTable().GetAlias())
	return k.item(unknownRelation(), sampled.GetRelname(), alias, k.offset(n))
}

// addMention adds an offset to the Mentions of the inputs of a tree that only this binder has.
func addMention(n *algebra.Node, at int) {
	if n.IsInput() {
		n.Mentions = append([]int{at}, n.Mentions...)
		return
	}
	for _, in := range n.In {
		addMention(in, at)
	}
}

// item makes a relation visible under its name or its alias.
func (k *block) item(r relation, name string, alias *ast.Alias, at int) source {
	it := &item{name: cmp.Or(alias.GetAliasname(), name), at: at, order: r.order, unknown: r.unknown}
	for _, c := range k.renamed(r, parse.Names(alias.GetColnames()), it.name, at).columns {
		c.Collation.Explicit = false
		it.columns = append(it.columns, &entry{c, it})
	}
	return source{r.node, names{[]*item{it}, it.columns, r.unknown}}
}

func (k *block) rangeVar(v *ast.RangeVar) source {
	at := int(v.Location)
	var known []string
	for c := k.with; c != nil && v.Schemaname == ""; c = c.previous {
		known = append(known, c.name)
		if c.name == v.Relname {
			return k.item(k.copyOf(c.relation), v.Relname, v.Alias, at)
		}
	}
	r, found := unknownRelation(), k.lookUp(v)
	if found != nil && k.reads != nil {
		k.reads[k.defining] = append(k.reads[k.defining], found.Name)
	}
	var key []algebra.ID
	switch {
	case found == nil:
		k.noRelation(v, known)
	case found.Unreadable != "":
		cause := UnreadableError{found}
		k.ErrorOf(pgerror.WrongObjectType, cause, at, "put the query in a view, and read that", "%v", cause)
	case found.Broken:
		k.broken = true
	case found.Select != nil:
		r = k.useView(found, at)
	case (len(found.order.Keys) > 0 || found.inOrder != nil) && k.isPlainRead(v):
		r = k.tableInOrder(found, v.Alias.GetAliasname(), at)
	default:
		r = k.table(found.WithoutGenerated(), v.Alias.GetAliasname())
		key = r.node.Keys
		if m := found.Misread; m != nil {
			k.ReportMisread(m, m.Offset)
		}
		r = k.withGenerated(found, r)
		for i := range r.columns {
			r.columns[i].placedBy = found.Name
		}
		if v.Inh {
			k.Assume(sqlexpr.Assumption{Kind: sqlexpr.NoChildren, Of: found.Name})
		}
	}
	s := k.item(r, v.Relname, v.Alias, at)
	s.items[0].table = found
	s.items[0].key = key
	s.items[0].schema = schemaOf(found, v)
	if found != nil {
		s.items[0].setOrigins(k.UseRelation(v, found.Name), r)
	}
	if found != nil && k.Extension != nil && k.View == "" {
		s.node = k.withTableOID(s.node, s.items[0], found)
	}
	return s
}

// withTableOID gives the item of a table its system column tableoid, and returns its rows with that column.
func (k *block) withTableOID(rows *algebra.Node, it *item, table *Relation) *algebra.Node {
	const name = "tableoid"
	oid, ok := k.Extension.TableOID(table.Name)
	if !ok || len(called(it.columns, name)) > 0 {
		return rows
	}
	r := k.computed(relation{node: rows, columns: []column{{Value: oid, name: name, at: it.at}}})
	it.system = []*entry{{r.columns[0], it}}
	return r.node
}

// useView returns the rows of a view for one reference to it. A view below another view needs no copy for its first
// reference, because the outermost view is copied as a whole. Otherwise each view would copy all below it.
func (b *binder) useView(v *Relation, at int) relation {
	defer b.RecordUses(nil)() // the view has its own
	b.countUse(v)
	b.depth++
	r := b.view(v, at)
	b.depth--
	isNested := b.depth > 0 && b.outermost.AdHoc == nil
	if !isNested || b.failed() || slices.Contains(b.read, r.node) {
		return b.copyOf(r)
	}
	b.read = append(b.read, r.node)
	r.node = r.node.Copy() // a reader that adds no node must not count as read itself
	return r
}

// view binds a view that is read at the given offset.
func (b *binder) view(v *Relation, at int) relation {
	r, ok := b.views[v]
	if !ok {
		r = b.firstUse(v, at)
		b.views[v] = r
	}
	return r
}

func (b *binder) firstUse(v *Relation, at int) relation {
	if v.declaredIn != nil {
		return b.plainView(v, at)
	}
	if r, ok := b.refer(v); ok {
		return r
	}
	r := b.named(v)
	if v.Materialized {
		r = b.stored(v, r)
	}
	return r
}

func (k *block) join(j *ast.JoinExpr, before names) source {
	left := k.fromItem(j.Larg, before)
	rightSide, lookup := k.rightSide(j)
	right := k.fromItem(rightSide, names{slices.Concat(before.items, left.items), slices.Concat(before.columns, left.columns), before.unknown || left.unknown})
	all, at := k.both(left.names, right.names), right.at(k.at)
	s := k.scope(all, "JOIN ... ON")
	on, pairs := k.using(j, left.names, right.names, at)
	if j.Quals != nil {
		on = append(on, k.Condition(j.Quals, s, "ON"))
	}
	kind := algebra.Inner
	first := left
	second := right
	switch j.Jointype {
	case ast.JoinType_JOIN_LEFT:
		kind = algebra.Left
	case ast.JoinType_JOIN_RIGHT:
		kind = algebra.Left
		first = right
		second = left
	case ast.JoinType_JOIN_FULL:
		kind, first.node = algebra.Full, k.withWitnesses(left, s)
		left.allowNulls()
	default:
	}
	if kind != algebra.Inner {
		second.node = k.withWitnesses(second, s)
		second.allowNulls()
	}
	result := source{single(), all}
	switch {
	case k.failed():
	case lookup != nil:
		result.node = lookupJoin{k, lookup, kind, first, second}.bind(on, s)
	case (kind == algebra.Full || j.Jointype == ast.JoinType_JOIN_RIGHT) && right.node.Reads(left.node):
		k.Errorf(pgerror.InvalidColumnReference, at, "use an inner or a left join",
			"the right side of a right or full join cannot read its left side")
	case len(*s.steps) == 0:
		result.node = algebra.NewJoin(kind, first.node, second.node, on...)
	case kind == algebra.Inner:
		result.node = algebra.Where(s.steps.over(algebra.NewJoin(kind, first.node, second.node)), on...)
	case slices.ContainsFunc(*s.steps, (*algebra.Node).Volatile):
		k.Errorf(pgerror.FeatureNotSupported, k.offset(j.Quals), "call it in a subquery in FROM",
			"the condition of an outer join cannot call a volatile function, such as random()")
	case kind == algebra.Left:
		result.node = algebra.NewJoin(kind, first.node, s.steps.over(second.node), on...)
	default:
		k.Errorf(pgerror.FeatureNotSupported, k.offset(j.Quals), "compute it in a subquery in FROM",
			"the condition of a full join cannot have a subquery")
	}
	result = k.merge(result, j, pairs, at)
	if j.Alias == nil {
		return result
	}
	r := relation{node: result.node, unknown: result.unknown}
	for _, e := range result.columns {
		r.columns = append(r.columns, e.column)
	}
	return k.item(r, "", j.Alias, at)
}

// at returns the offset of the first item, or else the given one.
func (n names) at(otherwise int) int {
	if len(n.items) == 0 {
		return otherwise
	}
	return n.items[0].at
}

// allowNulls makes all columns nullable. It is called for the side of an outer join that may have no match.
func (n names) allowNulls() {
	for _, e := range n.entries() {
		e.Value = withNulls(e.Value, true)
	}
	for _, it := range n.items {
		var order []sortKey
		for _, o := range it.order {
			if o.Bad() || o.X.Op != scalar.Column { // it may not be defined for a row of nulls
				break
			}
			o.Value = withNulls(o.Value, true)
			order = append(order, o)
		}
		it.order = order
	}
}

// using returns the conditions of USING or NATURAL, and the columns that they compare.
func (k *block) using(j *ast.JoinExpr, left, right names, at int) (on []*expr, pairs [][2]*entry) {
	common := parse.Names(j.UsingClause)
	for _, e := range left.columns {
		if j.IsNatural && len(called(right.columns, e.name)) > 0 {
			common = append(common, e.name)
		}
	}
	for i, name := range common {
		switch l, r := called(left.columns, name), called(right.columns, name); {
		case len(l) > 1 || len(r) > 1 || slices.Contains(common[:i], name):
			code := pgerror.AmbiguousColumn
			if slices.Contains(common[:i], name) {
				code = pgerror.DuplicateColumn
			}
			k.Errorf(code, at, "write the condition with ON",
				"the join's column %s occurs twice", name)
		case len(l) == 1 && len(r) == 1:
			if equal := k.Operator("=", l[0].Value, r[0].Value, at); !equal.Bad() {
				on = append(on, equal.X)
			}
			l[0].origin.recordRead()
			r[0].origin.recordRead()
			pairs = append(pairs, [2]*entry{l[0], r[0]})
		case !left.unknown && !right.unknown:
			k.Errorf(pgerror.UndefinedColumn, at, sqlexpr.Suggest(name, namesOf(slices.Concat(left.columns, right.columns))),
				"USING needs the column %s on both sides of the join", name)
		}
	}
	return on, pairs
}

// merge replaces each pair of columns of USING by one, which comes first.
func (k *block) merge(s source, j *ast.JoinExpr, pairs [][2]*entry, at int) source {
	r := relation{node: s.node}
	for _, p := range pairs {
		both := k.Unify("USING", at, p[0].Value, p[1].Value)
		v := both[0]
		if j.Jointype == ast.JoinType_JOIN_RIGHT {
			v = both[1]
		} else if j.Jointype == ast.JoinType_JOIN_FULL && !k.failed() {
			v = sqlexpr.CoalesceValues(both[0], both[1])
		}
		r.columns = append(r.columns, column{Value: v, name: p[0].name, at: at})
		s.columns = slices.DeleteFunc(slices.Clone(s.columns), func(e *entry) bool { return e == p[0] || e == p[1] })
	}
	merged := k.item(k.computed(r), "", j.JoinUsingAlias, at)
	if j.JoinUsingAlias != nil {
		s.items = k.both(s.names, merged.names).items
	}
	s.node, s.columns = merged.node, slices.Concat(merged.columns, s.columns)
	return s
}

// function binds a function in FROM, which is always lateral.
func (k *block) function(f *ast.RangeFunction, before names) source {
	n := f.Functions[0].GetList().Items[0]
	s := k.scope(before, "a function in FROM")
	call := n.GetFuncCall()
	at := k.offset(n)
	if v := k.tableFunction(f, call); v != nil {
		return k.rangeVar(v)
	}
	name := sqlexpr.ColumnName(n)
	r := relation{}
	record, makesRecords := sqlexpr.RecordFunctionNamed(name)
	switch {
	case k.CallsRoutine(call) && len(f.Functions) == 1 && f.Coldeflist == nil:
		r = s.routineRows(call, f.Ordinality)
	case makesRecords && !k.MeansGo(name) && call != nil && len(f.Functions) == 1 && !f.Ordinality:
		r = s.records(record, call, f.Coldeflist)
	case len(f.Functions) == 1 && name == "unnest" && len(call.GetArgs()) > 1:
		r = s.unnestSeveral(call, f.Ordinality)
	case len(f.Functions) > 1 || len(f.Coldeflist) > 0:
		k.Errorf(pgerror.FeatureNotSupported, at, "call each WITH ORDINALITY, and join them on it",
			"ROWS FROM and column definitions are not supported")
	case call != nil && (name == "tumble" || name == "hop") && !f.Ordinality:
		r.columns = s.timeWindows(call, name)
	case call != nil && k.IsSetReturning(name):
		var position algebra.Column
		r.columns, position = s.unnest(call)
		r.order = byPosition(position)
		if f.Ordinality && r.columns != nil {
			r.columns = append(r.columns, column{Value: r.order[0].Value, name: "ordinality", at: at})
		}
	case f.Ordinality:
		k.Errorf(pgerror.FeatureNotSupported, at, "remove it", "WITH ORDINALITY needs a set-returning function")
	default:
		r.columns = []column{{Value: s.value(n), name: name, at: at}}
	}
	r.node, r.unknown = s.steps.over(constantRows("the function in FROM", at)), r.columns == nil
	if len(r.columns) > 0 && r.columns[0].name == name && f.Alias != nil {
		r.columns[0].name = f.Alias.Aliasname
	}
	if name == "unnest" && len(call.GetArgs()) == 1 && r.columns != nil {
		if fields, ok := k.FieldsOf(r.columns[0].Value, at); ok {
			return k.itemOfFields(r, fields, f.Alias)
		}
	}
	result := k.item(k.computed(r), name, f.Alias, at)
	result.items[0].scalar = len(r.columns) == 1 && !makesRecords
	return result
}

// unnest adds the step that makes the rows of a set-returning function. It returns their columns, which are nil after a
// mistake, and the one that numbers them.
func (s *scope) unnest(call *ast.FuncCall) (all []column, position algebra.Column) {
	set := s.SetReturning(call, s)
	position = s.ids.New("ordinality", types.Int.Type)
	if set == nil {
		return nil, position
	}
	for i, v := range set.Columns(s.elementOf(set, position)) {
		all = append(all, column{Value: v.WithCollation(s.CollationOf(call.Args...)), name: set.Names[i], at: int(call.Location)})
	}
	return all, position
}

// elementOf adds the step that makes a row for each element of a set, and returns the element.
func (s *scope) elementOf(set *sqlfunc.Set, position algebra.Column) *expr {
	into := s.ids.New("element", types.Of(set.List.Type.Elem).Type)
	s.steps.add(&algebra.Node{Op: algebra.Unnest, Exprs: []*expr{set.List}, Into: []algebra.Column{into, position}})
	return into.Ref()
}

// timeWindows binds tumble(time, size [, offset] [, zone]) or hop(time, slide, size [, offset] [, zone]). It returns nil
// after a mistake.
func (s *scope) timeWindows(call *ast.FuncCall, name string) []column {
	at, usage := int(call.Location), "tumble(time, size [, offset] [, zone])"
	want := 2
	if name == "hop" {
		usage, want = "hop(time, slide, size [, offset] [, zone])", 3
	}
	if len(call.Args) < want || len(call.Args) > want+2 {
		s.Errorf(pgerror.UndefinedFunction, at, "as in FROM clicks, tumble(at, interval '1 minute') w",
			"write %s", usage)
		return nil
	}
	t := s.instant(call.Args[0], name)
	slide := s.windowLength(call.Args[1], name)
	size := slide
	if name == "hop" {
		size = s.windowLength(call.Args[2], name)
	}
	if t.Bad() || size == (windowLength{}) || slide == (windowLength{}) {
		return nil
	}
	shape := window.Sliding(size.fixed, slide.fixed)
	isCalendar := size.months > 0 && slide.months > 0
	switch {
	case isCalendar:
		shape = window.SlidingMonths(size.months, slide.months)
	case size.months == 0 && slide.months == 0:
	case s.Parameters.Deferred():
		shape = window.Sliding(time.Second, time.Second)
	default:
		s.Errorf(pgerror.InvalidParameterValue, at, "as in hop(at, interval '1 month', interval '1 year')",
			"the slide and the size of hop() must both be months, or neither")
		return nil
	}
	w := algebra.Windows{
		Size: time.Duration(shape.Size()), Slide: time.Duration(shape.Slide()), Zone: shape.ZoneName(), Calendar: isCalendar,
	}
	if !s.alignWindows(&w, call.Args[want:], t, name) {
		return nil
	}
	if err := shape.Offset(w.Offset).Zone(w.Zone).Validate(); err != nil && !s.Parameters.Deferred() {
		s.Errorf(pgerror.InvalidParameterValue, at, "write "+usage, "%v", err)
		return nil
	}
	step := &algebra.Node{Op: algebra.Window, Exprs: []*expr{t.X}, Settings: algebra.Settings{Windows: w}}
	var all []column
	for _, name := range []string{"window_start", "window_end"} {
		c := s.ids.New(name, types.Time.Type)
		step.Into = append(step.Into, c)
		all = append(all, column{Value: sqlfunc.Column(c.ID, name, t.Type, false), name: name, at: at})
	}
	s.steps.add(step)
	return all
}

// alignWindows binds the optional offset and zone of windows over the time t. It returns false after a mistake.
func (s *scope) alignWindows(w *algebra.Windows, args []*ast.Node, t sqlfunc.Value, function string) bool {
	for i, n := range args {
		v, at := s.Bind(n, s), s.offset(n)
		offset, isFixed := sqlfunc.Duration(v)
		isOffset := i == 0 && (len(args) == 2 || isFixed || v.Type.Is(sqlfunc.Interval))
		switch {
		case v.Bad():
			return false
		case !isOffset:
			w.Zone = s.windowZone(s.checked(s.typed(v, at)), at, t, function)
			return w.Zone != ""
		case s.Parameters.Defers(v):
			s.Cast(v, sqlfunc.Interval, sqlfunc.Implicit, at) // infers the type of a parameter
		case !isFixed:
			s.Errorf(pgerror.InvalidParameterValue, at, "as in interval '4 days', before the time zone",
				"the offset of %s() must be a constant interval without months", function)
			return false
		case len(args) == 1 && offset != 0 && mayBeZone(v):
			text := v.X.Value.Str()
			hint := "for local time, name the zone, as in 'Asia/Shanghai'; to shift the windows, give a unit: " +
				"interval '-8 hours' begins days at midnight in UTC+8"
			s.Errorf(pgerror.InvalidParameterValue, at, hint, "'%s' could be the time zone or the offset of %s()", text, function)
			return false
		case w.Calendar:
			w.Offset = offset
		default:
			w.Offset = sqlfunc.Grid{Stride: w.Slide}.Shifted(offset).Offset
		}
	}
	return true
}

// mayBeZone reports whether a constant interval is text without a type or a unit, such as '+08:00' or '-5'. Elsewhere,
// such text is a time zone.
func mayBeZone(v sqlfunc.Value) bool {
	return v.Type == sqlfunc.Unknown && strings.Trim(strings.TrimSpace(v.X.Value.Str()), "+-:.0123456789") == ""
}

// windowZone returns the time zone v of windows over the time t. It returns "" after a mistake.
func (s *scope) windowZone(v sqlfunc.Value, at int, t sqlfunc.Value, function string) string {
	const hint = "name a zone such as 'Europe/Berlin'"
	switch {
	case v.Bad():
		return ""
	case !t.Type.Is(sqlfunc.Timestamptz):
		s.Errorf(pgerror.UndefinedFunction, at, "leave the zone out, or convert the time with AT TIME ZONE",
			"%s() with a time zone needs a timestamptz, this is %s", function, t.Type)
		return ""
	case s.Parameters.Defers(v):
		return "UTC"
	case !v.Type.Is(sqlfunc.Text) || v.X.Op != scalar.Constant || v.X.Value.IsNull():
		s.Errorf(pgerror.InvalidParameterValue, at, hint, "the time zone of %s() must be a constant text", function)
		return ""
	}
	zone := v.X.Value.Str()
	if _, err := window.LoadZone(zone); err != nil {
		s.Errorf(pgerror.InvalidParameterValue, at, hint, "%v", err)
		return ""
	}
	return zone
}

// instant binds the time that a function of windows takes.
func (s *scope) instant(n *ast.Node, function string) sqlfunc.Value {
	switch v := s.value(n); {
	case v.Bad(), v.Type.Is(sqlfunc.Timestamp), v.Type.Is(sqlfunc.Timestamptz):
		return v
	default:
		return s.Errorf(pgerror.UndefinedFunction, s.offset(n), "cast it to timestamptz",
			"%s() needs a timestamp, this is %s", function, v.Type)
	}
}

// length binds the gap of sessions. It returns 0 after a mistake.
func (s *scope) length(n *ast.Node, function string) time.Duration {
	length := s.windowLength(n, function)
	if length.months > 0 {
		s.Errorf(pgerror.InvalidParameterValue, s.offset(n), "as in interval '30 days'",
			"%s() needs an interval without months", function)
	}
	return length.fixed
}

// windowLength is the size or the slide of windows. One of its fields is set.
type windowLength struct {
	fixed  time.Duration
	months int
}

// windowLength binds the size or the slide of windows. It returns the zero value after a mistake.
func (s *scope) windowLength(n *ast.Node, function string) windowLength {
	v := s.Cast(s.Bind(n, s), sqlfunc.Interval, sqlfunc.Implicit, s.offset(n))
	if v.Bad() {
		return windowLength{}
	}
	if s.Parameters.Defers(v) {
		return windowLength{fixed: time.Second}
	}
	if months, ok := sqlfunc.Months(v); ok && months > 0 {
		return windowLength{months: months}
	}
	if d, ok := sqlfunc.Duration(v); ok && d > 0 {
		return windowLength{fixed: d}
	}
	s.Errorf(pgerror.InvalidParameterValue, s.offset(n), "as in interval '1 hour'",
		"%s() needs a constant interval above 0, which does not mix months with other units", function)
	return windowLength{}
}
