package planner

import (
	"cmp"
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// listedRows describes the rows of a subquery as nested loops over lists. Without loops, there is at most one row.
type listedRows struct {
	guards []*expr      // there are no rows unless these are true
	loops  []listLoop   // the outermost comes first
	values columnValues // of the subquery's columns, over the outer row and the elements of the loops
}

// listLoop visits the elements of a list that satisfy some conditions.
type listLoop struct {
	list       *expr
	element    algebra.Column
	conditions []*expr
}

// columnValues has an expression for each of some columns.
type columnValues map[id]*expr

func (r *listedRows) of(columns []id) (values []*expr) {
	for _, c := range columns {
		values = append(values, r.values[c])
	}
	return values
}

// filter adds a condition to the outermost loop that can test it, so that it guards the lists of the inner ones.
func (r *listedRows) filter(condition *expr) {
	for i, loop := range slices.Backward(r.loops) {
		if slices.Contains(condition.Columns(), loop.element.ID) {
			r.loops[i].conditions = append(loop.conditions, condition)
			return
		}
	}
	r.guards = append(r.guards, condition)
}

// lister translates one subquery into listedRows.
type lister struct {
	columns *algebra.Columns
	// refused says that the subquery has a node without a translation, or is too large. All results are then invalid.
	refused bool
}

// rows translates a tree, of which the nodes above read the given columns.
func (l *lister) rows(n *node, read []id) *listedRows {
	below := slices.Concat(read, n.Uses())
	switch {
	case n.Op == algebra.Single:
		return &listedRows{values: columnValues{}}
	case n.Op == algebra.Union:
		return l.union(n)
	case n.Op == algebra.Join && n.Kind == algebra.Inner && isConstant(n.In[1]):
		return l.rows(algebra.Where(stepsAfter(n.In[0], n.In[1]), n.Exprs...), read)
	case n.Op == algebra.Join && n.Kind != algebra.Full && !comparesLists(n):
		steps := l.join(n, read)
		if !l.refused {
			return l.rows(steps, read)
		}
		return nil
	case len(n.In) != 1:
		l.refused = true
		return nil
	}
	r := l.rows(n.In[0], below)
	if l.refused {
		return nil
	}
	switch n.Op {
	case algebra.Filter:
		for _, c := range n.Exprs {
			r.filter(l.substitute(c, r.values))
		}
	case algebra.Project:
		for i, e := range n.Exprs {
			r.values[n.Into[i].ID] = l.substitute(e, r.values)
		}
	case algebra.Unnest:
		l.unnest(r, n)
	case algebra.Aggregate:
		return l.aggregate(r, n)
	case algebra.Rank:
		return l.rank(l.flattened(r, below), n)
	default:
		l.refused = true
	}
	return r
}

// comparesLists reports whether a join would read a whole list for each left row. An operator may find the
// matches by a key.
func comparesLists(join *node) bool {
	left, right := join.In[0], join.In[1]
	return right.Contains(unnestsList) && (right.Reads(left) || !right.Unique() && len(join.Exprs) > 0)
}

// stepsAfter applies the steps of a tree that isConstant to the rows of another.
func stepsAfter(rows, steps *node) *node {
	if steps.Op == algebra.Single {
		return rows
	}
	return steps.On(stepsAfter(rows, steps.In[0]))
}

func (l *lister) unnest(r *listedRows, n *node) {
	list := l.substitute(n.Exprs[0], r.values)
	if len(n.Into) == 1 {
		r.values[n.Into[0].ID] = l.addLoop(r, list)
		return
	}
	r.unpack(l.addLoop(r, sqlfunc.NumberRows(list)), n.Into)
}

// unpack defines columns as the fields of a tuple.
func (r *listedRows) unpack(tuple *expr, columns []algebra.Column) {
	for i, c := range columns {
		r.values[c.ID] = sqlfunc.TupleField(tuple, i, c.Type)
	}
}

func (l *lister) union(n *node) *listedRows {
	var lists []*expr
	var listType vec.Type
	for i, in := range n.In {
		part := l.rows(in, n.Columns[i])
		if l.refused {
			return nil
		}
		tuples := l.each(part, sqlfunc.Tuple(part.of(n.Columns[i])...))
		lists = append(lists, sqlfunc.Tuple(tuples))
		listType = tuples.Type.Type
	}
	r := &listedRows{values: columnValues{}}
	r.unpack(l.addLoop(r, sqlfunc.ConcatRows(algebra.List(lists), listType)), n.Into)
	return r
}

func (l *lister) aggregate(members *listedRows, n *node) *listedRows {
	groups := &listedRows{values: columnValues{}}
	if !n.Total {
		groups, members = l.group(l.flattened(members, n.Uses()), n.Keys)
	}
	for i, call := range n.Calls {
		fn := aggfunc.Named(call.Fn)
		arg := sqlfunc.True()
		if len(call.Args) > 0 {
			arg = l.substitute(call.Args[0], members.values)
		}
		if !sqlfunc.CanAggregateRows(fn) || arg.Type.Kind == vec.List {
			l.refused = true
			return nil
		}
		groups.values[n.Into[i].ID] = sqlfunc.AggregateRows(fn, l.each(members, arg), n.Into[i].Type)
	}
	return groups
}

// group returns the groups of flattened rows, with their keys, and the rows of one group.
func (l *lister) group(r *listedRows, keys []id) (groups, members *listedRows) {
	element := r.loops[0].element
	keyed := l.each(r, sqlfunc.Tuple(append([]*expr{element.Ref()}, r.of(keys)...)...))
	groups = &listedRows{values: columnValues{}}
	group := l.addLoop(groups, sqlfunc.GroupRows(keyed))
	for i, key := range keys {
		groups.values[key] = sqlfunc.TupleField(group, 1+i, r.values[key].Type.Type)
	}
	own := listLoop{list: sqlfunc.TupleField(group, 0, vec.ListOf(element.Type.Kind)), element: element}
	return groups, &listedRows{loops: []listLoop{own}, values: r.values}
}

// rank ranks flattened rows.
func (l *lister) rank(r *listedRows, n *node) *listedRows {
	ranked := &listedRows{values: columnValues{}}
	if len(n.Keys) > 0 {
		ranked, r = l.group(r, n.Keys)
	}
	element := r.loops[0].element
	keys := r.of(slices.Concat(algebra.Sorted(n.Order), n.Ties))
	descending := make([]bool, len(keys))
	for i, s := range n.Order {
		descending[i] = s.Descending
	}
	keyed := l.each(r, sqlfunc.Tuple(append([]*expr{element.Ref()}, keys...)...))
	row := l.addLoop(ranked, sqlfunc.RankRows(keyed, string(n.Ranking), descending))
	ranked.unpack(row, []algebra.Column{element, n.Into[0]})
	for _, c := range n.In[0].Output() {
		if v := r.values[c.ID]; v != nil {
			ranked.values[c.ID] = l.substitute(v, ranked.values)
		}
	}
	if n.Limit > 0 {
		ranked.filter(sqlfunc.Compare("<=", ranked.values[n.Into[0].ID], algebra.Int(n.Limit)))
	}
	return ranked
}

// flattened returns the same rows with exactly one loop, and with at least the columns that are read.
func (l *lister) flattened(r *listedRows, read []id) *listedRows {
	if len(r.loops) == 0 {
		l.addLoop(r, algebra.List([]*expr{algebra.Int(1)}))
	}
	if len(r.loops) == 1 {
		return r
	}
	var kept []algebra.Column
	for _, c := range algebra.Distinct(read...) {
		if v := r.values[c]; v != nil {
			kept = append(kept, algebra.Column{ID: c, Type: v.Type.Type})
		}
	}
	flat := &listedRows{values: columnValues{}}
	flat.unpack(l.addLoop(flat, l.each(r, sqlfunc.Tuple(r.of(algebra.IDs(kept))...))), kept)
	return flat
}

// addLoop adds an innermost loop, and returns its element.
func (l *lister) addLoop(r *listedRows, list *expr) *expr {
	element := l.elementOf(list)
	r.loops = append(r.loops, listLoop{list: list, element: element})
	return element.Ref()
}

func (l *lister) elementOf(list *expr) algebra.Column {
	return l.columns.New("element", types.Of(list.Type.Elem).Type)
}

// each returns the list of the values that an expression has in the rows.
func (l *lister) each(r *listedRows, e *expr) *expr {
	var all *expr
	for _, loop := range slices.Backward(r.loops) {
		elements := sqlfunc.FilterRows(loop.list, loop.element.ID, allInTurn(loop.conditions))
		if all == nil {
			all = sqlfunc.SelectRows(elements, loop.element.ID, e)
		} else {
			all = sqlfunc.ConcatRows(sqlfunc.SelectRows(elements, loop.element.ID, sqlfunc.Tuple(all)), all.Type.Type)
		}
	}
	if all == nil {
		unit := algebra.List([]*expr{algebra.Int(1)})
		all = sqlfunc.SelectRows(unit, l.elementOf(unit).ID, e)
	}
	return l.limited(sqlfunc.If(allInTurn(r.guards), all, algebra.Null(all.Type.Type)))
}

// allInTurn combines conditions as a Filter does after orderConditions: each is tested only if those before it are true.
func allInTurn(conditions []*expr) *expr {
	late, early := split(conditions, sqlfunc.CanFailOnValues)
	all := sqlfunc.And(early...)
	for _, c := range late {
		all = sqlfunc.If(all, c, sqlfunc.False())
	}
	return all
}

func (l *lister) substitute(e *expr, values columnValues) *expr {
	return l.limited(sqlfunc.Substitute(e, func(column *expr) *expr { return cmp.Or(values[column.Column], column) }))
}

// limited refuses the subquery if an expression is too large, because each substitution can double it.
func (l *lister) limited(e *expr) *expr {
	size := 0
	for range e.Nodes() {
		size++
		if size > maxInlined {
			l.refused = true
			return algebra.Null(e.Type.Type)
		}
	}
	return e
}
