package sqlquery

import (
	"cmp"
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/plan"
)

// grouping collects the keys and the aggregate functions of a query, and then builds its aggregate.
type grouping struct {
	*binder
	input     *algebra.Node
	rows      *scope // binds expressions over the input
	keys      []*groupKey
	written   []writtenKey
	calls     calls
	construct *algebra.Construct
	owners    []*sqlfunc.Aggregate // see algebra.Call.Owner
	// listOrder is for the aggregates that list their rows.
	listOrder []sqlfunc.SortKey

	// With several grouping sets, each row is repeated for each set, with nulls for the keys that the set lacks.
	sets [][]*groupKey
	set  algebra.Column // the index in sets

	// twins has the values of the results that equal another result, if there are several grouping sets.
	twins map[*target]sqlfunc.Value

	ungrouped map[algebra.ID]column // the latest reference to each column of the input
}

// groupKey is an expression of GROUP BY.
type groupKey struct {
	value  sqlfunc.Value  // over the input
	input  algebra.ID     // the column of the input that is equal where the value is
	column algebra.Column // of the aggregate
	result sqlfunc.Value  // over the groups
	reads  []algebra.ID   // what value and its subqueries read
	at     int            // the offset of its first mention
	// hidden is set if an earlier result of the SELECT is a key with the same value. Expressions then read that one.
	hidden bool
}

func (k *groupKey) isColumn(id algebra.ID) bool { return !k.value.Bad() && k.value.X.Column == id }

// calls are the distinct calls of one node.
type calls struct {
	list []algebra.Call
	into []algebra.Column
}

// add returns the result of a call.
func (c *calls) add(ids *algebra.Columns, call algebra.Call, t types.Type) *expr {
	i := slices.IndexFunc(c.list, call.Equal)
	if i < 0 {
		i = len(c.list)
		c.list = append(c.list, call)
		c.into = append(c.into, ids.New(call.Fn, t.Type))
	}
	return c.into[i].Ref()
}

// finish adds the parts of an aggregate function with add, and returns its result.
func finish(a *sqlfunc.Aggregate, add func(algebra.Call, types.Type) *expr) sqlfunc.Value {
	var results []*expr
	for _, p := range a.Parts {
		results = append(results, add(algebra.Call{Fn: p.Fn.Name, Param: p.Param, Args: p.Args}, p.Type))
	}
	return a.Finish(results)
}

func (g *grouping) call(c algebra.Call, t types.Type) *expr {
	c.At = g.callAt
	return g.calls.add(g.ids, c, t)
}

// maxGroupingSets limits how often a row is repeated.
const maxGroupingSets = 256

// groupBy binds GROUP BY.
func (k *block) groupBy(input *algebra.Node, from names, targets []*target) *grouping {
	g := &grouping{binder: k.binder, input: input, rows: k.scope(from, "GROUP BY"), ungrouped: map[algebra.ID]column{}}
	sets := [][]*ast.Node{nil}
	for _, n := range k.stmt.GroupClause {
		sets = crossSets(sets, groupingSets(n))
		if len(sets) > maxGroupingSets {
			k.Errorf(pgerror.StatementTooComplex, k.offset(n), "list the sets that you need in GROUPING SETS",
				"GROUP BY has more than %d grouping sets", maxGroupingSets)
			sets = sets[:1]
		}
	}
	g.construct = k.writtenGrouping(len(sets))
	if len(sets) > 1 {
		g.set = k.ids.New(algebra.GroupingSetName, types.Int.Type)
		g.twins = g.findTwins(targets)
	}
	g.rows.sets = new(setCalls)
	g.bindSets(slices.Concat(sets...), targets)
	mentions := map[*ast.Node]mention{}
	for _, set := range sets {
		var keys []*groupKey
		for _, n := range set {
			if _, isBound := mentions[n]; !isBound {
				key, expression := g.bindKey(n, targets)
				if !k.isOverOneRow(expression) {
					g.written = append(g.written, writtenKey{key, expression})
				}
				at := k.offset(n)
				k.Ordered(key.value, at)
				key.at = min(cmp.Or(key.at, at), at)
				mentions[n] = mention{key, spellingOf(expression), at}
			}
			keys = append(keys, mentions[n].key)
		}
		if !k.stmt.GroupDistinct || !slices.ContainsFunc(g.sets, func(o []*groupKey) bool { return within(o, keys) && within(keys, o) }) {
			g.sets = append(g.sets, keys)
		}
	}
	if len(sets) > 1 {
		g.checkSpellings(sets, mentions)
	}
	g.rows.sets = nil
	hideLaterTwins(targets)
	for _, key := range g.keys {
		if g.set.ID != 0 && !g.failed() && !isOwnKey(key.value) {
			key.result = sqlexpr.IfValue(g.inSet(key), key.result, sqlfunc.Null(key.result.Type))
		}
	}
	g.rows.clause = "the arguments of an aggregate function"
	g.rows.inAggregate = true
	g.listOrder = g.rows.listOrder()
	return g
}

func within(a, b []*groupKey) bool {
	return !slices.ContainsFunc(a, func(k *groupKey) bool { return !slices.Contains(b, k) })
}

// groupingSets expands an item of GROUP BY. It stops beyond maxGroupingSets.
func groupingSets(n *ast.Node) (sets [][]*ast.Node) {
	members := func(n *ast.Node) []*ast.Node {
		if row := n.GetRowExpr(); row != nil {
			return row.Args
		}
		return []*ast.Node{n}
	}
	g := n.GetGroupingSet()
	switch g.GetKind() {
	case ast.GroupingSetKind_GROUPING_SET_EMPTY:
		return [][]*ast.Node{nil}
	case ast.GroupingSetKind_GROUPING_SET_ROLLUP:
		sets = [][]*ast.Node{nil}
		for i, c := range g.Content[:min(len(g.Content), maxGroupingSets)] {
			sets = append(sets, slices.Concat(sets[i], members(c)))
		}
	case ast.GroupingSetKind_GROUPING_SET_CUBE:
		sets = [][]*ast.Node{nil}
		for _, c := range g.Content {
			sets = crossSets(sets, [][]*ast.Node{members(c), nil})
		}
	case ast.GroupingSetKind_GROUPING_SET_SETS:
		for _, c := range g.Content {
			if len(sets) <= maxGroupingSets {
				sets = append(sets, groupingSets(c)...)
			}
		}
	default:
		return [][]*ast.Node{members(n)}
	}
	return sets
}

func crossSets(a, b [][]*ast.Node) (all [][]*ast.Node) {
	for _, x := range a {
		for _, y := range b {
			if len(all) <= maxGroupingSets {
				all = append(all, slices.Concat(x, y))
			}
		}
	}
	return all
}

// resultOfKey is block.position for GROUP BY, where a name means a column of the input before it means a result.
func (g *grouping) resultOfKey(n *ast.Node, targets []*target) (index int, ok bool) {
	if path := parse.Names(n.GetColumnRef().GetFields()); len(path) == 1 && len(called(g.rows.names.columns, path[0])) > 0 {
		return -1, true
	}
	var results []column
	for _, t := range targets {
		results = append(results, t.column)
	}
	return g.rows.position(n, results, g.rows.names.unknown, "GROUP BY")
}

// bindKey binds an expression of GROUP BY. It also returns the expression that n stands for, which is that of a result
// if n is its name or number.
func (g *grouping) bindKey(n *ast.Node, targets []*target) (_ *groupKey, expression *ast.Node) {
	if k := g.writtenAs(n); k != nil && g.set.ID != 0 {
		return k, n
	}
	i, ok := g.resultOfKey(n, targets)
	if !ok {
		return g.key(sqlfunc.Value{}, ""), n
	}
	if i >= 0 {
		expression = targets[i].node
	} else {
		expression = n
		v := g.Locale.Keyed(g.rows.value(n))
		i = slices.IndexFunc(targets, func(t *target) bool { return same(g.twins[t], v) })
		if i < 0 {
			return g.key(v, sqlexpr.ColumnName(n)), n
		}
		g.Note(plan.GroupingAlias)
	}
	t := targets[i]
	switch twin := g.twins[t]; {
	case t.key != nil:
	case !twin.Bad():
		g.Note(plan.GroupingAlias)
		t.key = g.newKey(g.Locale.Keyed(twin), t.name)
	default:
		t.key = g.key(g.Locale.Keyed(g.typed(t.bind(g.rows), t.at)), t.name)
	}
	return t.key, expression
}

// findTwins returns grouping.twins. As in PostgreSQL, each of them can be a key of its own, so that a grouping set has
// one without the other. An expression in GROUP BY stands for the first that equals it.
func (g *grouping) findTwins(targets []*target) map[*target]sqlfunc.Value {
	values := make([]sqlfunc.Value, len(targets))
	twins := map[*target]sqlfunc.Value{}
	for i, t := range targets {
		if !g.isOverOneRow(t.node) {
			continue
		}
		values[i] = g.typed(t.bind(g.rows), t.at)
		if first := slices.IndexFunc(values[:i], func(v sqlfunc.Value) bool { return same(v, values[i]) }); first >= 0 {
			twins[targets[first]], twins[t] = values[first], values[i]
		}
	}
	return twins
}

// hideLaterTwins sets groupKey.hidden.
func hideLaterTwins(targets []*target) {
	var visible []*groupKey
	for _, t := range targets {
		if t.key == nil || slices.Contains(visible, t.key) {
			continue
		}
		t.key.hidden = slices.ContainsFunc(visible, func(k *groupKey) bool { return same(k.value, t.key.value) })
		if !t.key.hidden {
			visible = append(visible, t.key)
		}
	}
}

// isOwnKey reports whether a value can be restored from its key.
func isOwnKey(v sqlfunc.Value) bool { return v.IsEqualityKey() && v.Text == nil }

// key returns the key for a value, and adds it if it is new.
func (g *grouping) key(v sqlfunc.Value, name string) *groupKey {
	if k := g.find(v); k != nil {
		return k
	}
	return g.newKey(v, name)
}

// find returns the key that an expression with the given value reads, or nil.
func (g *grouping) find(v sqlfunc.Value) *groupKey {
	if i := slices.IndexFunc(g.keys, func(k *groupKey) bool { return !k.hidden && same(k.value, v) }); i >= 0 {
		return g.keys[i]
	}
	return nil
}

func (g *grouping) newKey(v sqlfunc.Value, name string) *groupKey {
	k := &groupKey{value: v, result: v}
	g.keys = append(g.keys, k)
	if g.failed() {
		if !v.Bad() {
			k.result = sqlfunc.Column(g.ids.New(name, v.Type.Column()).ID, name, v.Type, true)
		}
		return k
	}
	if g.rows != nil {
		k.reads = v.X.Columns()
		for _, step := range *g.rows.steps {
			k.reads = append(k.reads, readBy(step)...)
		}
		g.input = g.rows.steps.over(g.input)
	}
	equal := sqlfunc.EqualityKey(v)
	if g.groupsByValue {
		equal = v.X
	}
	var id []algebra.ID
	g.input, id = g.ids.Compute(g.input, name, equal)
	k.input, k.column = id[0], g.input.Column(id[0])
	if g.set.ID != 0 {
		k.column = g.ids.New(name, k.column.Type)
	}
	if !isOwnKey(v) {
		k.result = finish(sqlfunc.Any(v), g.call)
	}
	if v.IsEqualityKey() || g.groupsByValue {
		k.result.X = sqlfunc.Column(k.column.ID, name, v.Type, v.X.Type.Nullable || g.set.ID != 0).X
	}
	return k
}

// inSet returns the condition that the row's grouping set has a key.
func (g *grouping) inSet(k *groupKey) *expr {
	var terms []*expr
	for i, set := range g.sets {
		if slices.Contains(set, k) {
			terms = append(terms, sqlfunc.Compare("=", g.set.Ref(), algebra.Int(int64(i))))
		}
	}
	return sqlfunc.Or(terms...)
}

// read returns a column of the input as an expression over the groups sees it. Grouping by the primary key of a table
// allows all its columns. Any other column is returned as it is, because it may be part of a key's expression.
func (g *grouping) read(e *entry, at int) sqlfunc.Value {
	if k := g.keyOfColumn(e); k != nil {
		return k.result
	}
	if g.hasPrimaryKeyOf(e) {
		key := g.key(e.Value, e.name)
		for i, set := range g.sets {
			g.sets[i] = append(slices.Clip(set), key)
		}
		return key.result
	}
	g.ungrouped[e.X.Column] = column{name: e.name, at: at}
	return e.Value
}

// keyOfColumn returns the key that is a column of the input, or nil.
func (g *grouping) keyOfColumn(e *entry) *groupKey {
	i := slices.IndexFunc(g.keys, func(k *groupKey) bool { return !k.hidden && k.isColumn(e.X.Column) })
	if i >= 0 && g.keys[i].value.Type == e.Type {
		return g.keys[i]
	}
	return nil
}

// hasPrimaryKeyOf reports whether every grouping set has the primary key of a column's table.
func (g *grouping) hasPrimaryKeyOf(e *entry) bool {
	missing := func(id algebra.ID) bool { // in some grouping set
		return slices.ContainsFunc(g.sets, func(set []*groupKey) bool {
			return !slices.ContainsFunc(set, func(k *groupKey) bool { return k.isColumn(id) })
		})
	}
	return e.of != nil && len(e.of.key) > 0 && !slices.ContainsFunc(e.of.key, missing)
}

// replace returns the result of the key that a value is the expression of, or else the value.
func (g *grouping) replace(v sqlfunc.Value) sqlfunc.Value {
	if v.X.Op == scalar.Constant || !slices.ContainsFunc(g.keys, func(k *groupKey) bool { return k.value.Type == v.Type }) {
		return v
	}
	overInput := v // its operands may already have been replaced
	overInput.X = sqlfunc.Substitute(v.X, func(c *expr) *expr {
		for _, k := range g.keys {
			if !k.result.Bad() && k.result.X.Column == c.Column {
				return k.value.X
			}
		}
		return c
	})
	if k := g.find(overInput); k != nil {
		return k.result
	}
	return v
}

// check reports the columns of the input among those that an expression over the groups reads. It returns false if there
// is one.
func (g *grouping) check(read []algebra.ID) (ok bool) {
	if slices.ContainsFunc(g.keys, func(k *groupKey) bool { return k.value.Bad() }) {
		return false
	}
	ok = true
	for _, id := range algebra.Distinct(read...) {
		if g.isUngrouped(id) {
			c := g.ungrouped[id]
			g.Errorf(pgerror.GroupingError, c.at,
				"add it to GROUP BY, or use an aggregate function such as min("+c.name+")",
				"column %s is neither grouped by nor inside an aggregate function", c.name)
			ok = false
		}
	}
	return ok
}

// isUngrouped reports whether a column that an expression over the groups has read is one of the input, and not a key.
func (g *grouping) isUngrouped(id algebra.ID) bool {
	_, ofInput := g.ungrouped[id]
	return ofInput && !slices.ContainsFunc(g.keys, func(k *groupKey) bool { return k.column.ID == id })
}

func (g *grouping) aggregate(call *ast.FuncCall) sqlfunc.Value {
	own, foreign := g.rows.own, g.rows.foreign
	a := g.Binder.Aggregate(call, g.rows, g.listOrder...)
	switch {
	case a == nil:
		return sqlfunc.Value{}
	case g.rows.own == own && g.rows.foreign > foreign:
		return g.Errorf(pgerror.FeatureNotSupported, int(call.Location),
			"compute it in the enclosing query, in a subquery of its FROM",
			"an aggregate function that reads only the columns of an enclosing query is not supported")
	}
	return finish(a, g.callsOf(a))
}

// mask binds GROUPING(a, b, ...), which has a bit for each argument that the row's set lacks.
func (g *grouping) mask(f *ast.GroupingFunc) sqlfunc.Value {
	masks := make([]int64, len(g.sets))
	for _, n := range f.Args {
		v := g.valueOfKey(n)
		equal := slices.DeleteFunc(slices.Clone(g.keys), func(k *groupKey) bool { return !same(k.value, v) })
		switch {
		case v.Bad():
			return v
		case len(equal) == 0 || len(f.Args) > 31:
			return g.Errorf(pgerror.GroupingError, g.offset(n), "", "GROUPING takes up to 31 expressions of GROUP BY")
		}
		// Of equal keys, PostgreSQL takes the first in GROUP BY here, and not the first in the SELECT list.
		key := slices.MinFunc(equal, func(a, b *groupKey) int { return cmp.Compare(a.at, b.at) })
		for set, keys := range g.sets {
			masks[set] <<= 1
			if !slices.Contains(keys, key) {
				masks[set]++
			}
		}
	}
	var values []sqlfunc.Value
	for _, m := range masks {
		values = append(values, sqlfunc.Constant(sqlfunc.Int4, value.IntOf(m)))
	}
	return pick(g.set.Ref(), 0, values)
}

// pick returns the value whose index, counted from first, is in a column.
func pick(index *expr, first int, values []sqlfunc.Value) sqlfunc.Value {
	if len(values) == 1 {
		return values[0]
	}
	half := len(values) / 2
	return sqlexpr.IfValue(sqlfunc.Compare("<", index, algebra.Int(int64(first+half))),
		pick(index, first, values[:half]), pick(index, first+half, values[half:]))
}

// groups returns the aggregate for one set of all keys.
func (g *grouping) groups() *algebra.Node {
	n := &algebra.Node{Op: algebra.Aggregate, In: []*algebra.Node{g.input}, Calls: g.calls.list, Into: g.calls.into}
	n.Written = g.construct
	for _, k := range g.keys {
		n.Keys = algebra.Distinct(append(n.Keys, k.column.ID)...)
	}
	return n
}

// build returns the aggregate of GROUP BY.
func (g *grouping) build() *algebra.Node {
	g.input = g.rows.steps.over(g.input)
	n := g.groups()
	if g.set.ID == 0 {
		n.Total = len(n.Keys) == 0
		return n
	}
	var indices []*expr
	var empty []int64
	for i, set := range g.sets {
		if len(set) > 0 {
			indices = append(indices, algebra.Int(int64(i)))
		} else {
			empty = append(empty, int64(i))
		}
	}
	keys := &algebra.Node{Op: algebra.Project, In: []*algebra.Node{g.input}}
	if len(indices) == 0 {
		keys.In[0], indices = algebra.Where(g.input, sqlfunc.False()), []*expr{algebra.Int(0)}
	}
	keys.In[0] = constants(keys.In[0], indices, g.set)
	for _, k := range g.keys {
		keys.Exprs = append(keys.Exprs, sqlfunc.If(g.inSet(k), g.input.Ref(k.input), algebra.Null(k.column.Type)))
		keys.Into = append(keys.Into, k.column)
	}
	n.In = []*algebra.Node{keys}
	n.Keys = append(n.Keys, g.set.ID)
	if len(empty) == 0 {
		return n
	}
	return g.withTotals(n, empty)
}

// constants returns a row for each row of n and each of some distinct constants.
func constants(n *algebra.Node, values []*expr, into algebra.Column) *algebra.Node {
	return &algebra.Node{
		Op: algebra.Unnest, In: []*algebra.Node{n}, Exprs: []*expr{algebra.List(values)}, Into: []algebra.Column{into},
		Settings: algebra.Settings{Distinct: true},
	}
}

// withTotals adds the rows of the empty grouping sets, which exist even without input.
func (g *grouping) withTotals(groups *algebra.Node, sets []int64) *algebra.Node {
	union := &algebra.Node{Op: algebra.Union, Into: groups.Output()}
	groups, renamed := g.copyTree(groups)
	union.In, union.Columns = []*algebra.Node{groups}, [][]algebra.ID{renamed.All(algebra.IDs(union.Into))}
	for _, set := range sets {
		total, renamed := g.copyTree(&algebra.Node{
			Op: algebra.Aggregate, In: []*algebra.Node{g.share(g.input)}, Calls: g.calls.list, Into: g.calls.into, Settings: algebra.Settings{Total: true},
			Written: g.construct,
		})
		var values []*expr
		for _, c := range union.Into {
			switch {
			case c.ID == g.set.ID:
				values = append(values, algebra.Int(set))
			case slices.Contains(g.calls.into, c):
				values = append(values, renamed.Expr(c.Ref()))
			default:
				values = append(values, algebra.Null(c.Type))
			}
		}
		total, columns := g.ids.Compute(total, "total", values...)
		union.In = append(union.In, total)
		union.Columns = append(union.Columns, columns)
	}
	return union
}
