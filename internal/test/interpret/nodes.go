package interpret

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// evaluation is one run of a tree. After a failure, every expression is null.
type evaluation struct {
	db   *Database
	root *algebra.Node
	err  error // the first failure
}

func (e *evaluation) fail(err error) { e.err = cmp.Or(e.err, err) }

func (e *evaluation) value(x *scalar.Expr, r row) value.Value {
	if e.err != nil {
		return value.NullValue()
	}
	result, err := scalar.Evaluate(x.Rewrite(func(n *scalar.Expr) *scalar.Expr {
		if n.Op == scalar.Column {
			return scalar.NewConstant(n.Source, n.Type.Type, r[n.Column])
		}
		return n
	}))
	if err != nil {
		e.fail(err)
		return value.NullValue()
	}
	return result.Value.Value
}

// holds reports whether all conditions are true. It evaluates them in order.
func (e *evaluation) holds(conditions []*scalar.Expr, r row) bool {
	return !slices.ContainsFunc(conditions, func(c *scalar.Expr) bool {
		v := e.value(c, r)
		return v.IsNull() || !v.Bool()
	})
}

func (r row) values(columns []algebra.ID) (all []value.Value) {
	for _, c := range columns {
		all = append(all, r[c])
	}
	return all
}

// with returns a copy of the row with further columns. Values without a column are left out.
func (r row) with(columns []algebra.ID, values ...value.Value) row {
	r = maps.Clone(r)
	for i, c := range columns {
		r[c] = values[i]
	}
	return r
}

// rows returns the rows of a node for one row of the enclosing queries.
func (e *evaluation) rows(n *algebra.Node, outer row) (all []row) {
	into := algebra.IDs(n.Into)
	switch n.Op {
	case algebra.Single:
		return []row{outer}
	case algebra.View:
		return e.rows(n.In[0], outer)
	case algebra.Table:
		for _, named := range e.db.tables[n.Name] {
			r := maps.Clone(outer)
			for _, c := range n.Into {
				r[c.ID] = named[c.Name]
			}
			all = append(all, r)
		}
	case algebra.Filter:
		return slices.DeleteFunc(e.rows(n.In[0], outer), func(r row) bool { return !e.holds(n.Exprs, r) })
	case algebra.Project:
		for _, r := range e.rows(n.In[0], outer) {
			r = maps.Clone(r)
			for i, x := range n.Exprs {
				r[into[i]] = e.value(x, r)
			}
			all = append(all, r)
		}
	case algebra.Unnest:
		for _, r := range e.rows(n.In[0], outer) {
			if list := e.value(n.Exprs[0], r); !list.IsNull() {
				for i, element := range list.List() {
					all = append(all, r.with(into, element, value.IntOf(int64(i+1))))
				}
			}
		}
	case algebra.Union:
		for i, in := range n.In {
			for _, r := range e.rows(in, outer) {
				all = append(all, outer.with(into, r.values(n.Columns[i])...))
			}
		}
	case algebra.Shared:
		subtrees := e.root.In[1:]
		view := subtrees[slices.IndexFunc(subtrees, func(v *algebra.Node) bool { return v.Name == n.Name })]
		for _, r := range e.rows(view, row{}.with(view.Keys, outer.values(n.Keys)...)) {
			all = append(all, outer.with(into, r.values(n.From)...))
		}
	case algebra.Reference:
		reader := e.root
		e.root = n.Layer.Root
		for _, r := range e.rows(e.root, row{}) {
			all = append(all, outer.with(into, r.values(n.From)...))
		}
		e.root = reader
	case algebra.Join:
		return e.join(n, outer)
	case algebra.Aggregate:
		return e.aggregate(n, outer)
	case algebra.Rank:
		return e.rank(n, outer)
	case algebra.Over:
		return e.over(n, outer)
	case algebra.Window, algebra.Session, algebra.Lookup, algebra.Track, algebra.Recursive, algebra.Working:
		e.fail(fmt.Errorf("a %s needs the engine", n.Op))
	}
	return all
}

func (e *evaluation) join(n *algebra.Node, outer row) (all []row) {
	correlated := n.In[1].Reads(n.In[0])
	var right []row
	if !correlated {
		right = e.rows(n.In[1], outer)
	}
	matchedRight := map[int]bool{}
	for _, l := range e.rows(n.In[0], outer) {
		if correlated {
			right = e.rows(n.In[1], l)
		}
		var pairs []row
		for i, r := range right {
			pair := maps.Clone(l)
			maps.Copy(pair, r)
			if keysMatch(n, pair) && e.holds(n.Exprs, pair) {
				pairs = append(pairs, pair)
				matchedRight[i] = true
			}
		}
		switch {
		case len(pairs) == 0:
			if n.Kind != algebra.Inner && n.Kind != algebra.Semi {
				all = append(all, l)
			}
		case n.Kind == algebra.Semi:
			all = append(all, l)
		case n.Kind != algebra.Anti:
			all = append(all, pairs...)
		}
	}
	for i, r := range right {
		if n.Kind == algebra.Full && !matchedRight[i] {
			all = append(all, r)
		}
	}
	return all
}

// keysMatch reports whether a pair has equal values in the keys that the planner has chosen for a join.
func keysMatch(n *algebra.Node, pair row) bool {
	if n.Columns == nil {
		return true
	}
	left, right := pair.values(n.Columns[0]), pair.values(n.Columns[1])
	return equal(left, right) && (n.NullsMatch || !slices.ContainsFunc(left, value.Value.IsNull))
}

func equal(a, b []value.Value) bool { return slices.CompareFunc(a, b, value.Compare) == 0 }

// groups returns the rows of a node's input by its Keys. Each group is sorted by the node's Order and Ties.
func (e *evaluation) groups(n *algebra.Node, outer row) (all [][]row) {
	rows := e.rows(n.In[0], outer)
	slices.SortStableFunc(rows, func(a, b row) int {
		return cmp.Or(compareBy(n.Order, a, b), slices.CompareFunc(a.values(n.Ties), b.values(n.Ties), value.Compare))
	})
	for _, r := range rows {
		i := slices.IndexFunc(all, func(group []row) bool { return equal(group[0].values(n.Keys), r.values(n.Keys)) })
		if i < 0 {
			all = append(all, []row{r})
		} else {
			all[i] = append(all[i], r)
		}
	}
	return all
}

func compareBy(order []algebra.Sort, a, b row) int {
	for _, s := range order {
		c := value.Compare(a[s.Column], b[s.Column])
		if s.Descending {
			c = -c
		}
		if c != 0 {
			return c
		}
	}
	return 0
}

func (e *evaluation) aggregate(n *algebra.Node, outer row) (all []row) {
	groups := e.groups(n, outer)
	if n.Total && len(groups) == 0 {
		return []row{outer.with(algebra.IDs(n.Into), e.calls(n.Calls, nil)...)}
	}
	for _, group := range groups {
		keyed := outer.with(n.Keys, group[0].values(n.Keys)...)
		all = append(all, keyed.with(algebra.IDs(n.Into), e.calls(n.Calls, group)...))
	}
	return all
}

func (e *evaluation) rank(n *algebra.Node, outer row) (all []row) {
	for _, group := range e.groups(n, outer) {
		var rank int64
		for i, r := range group {
			switch {
			case n.Ranking != algebra.RowNumber && i > 0 && compareBy(n.Order, group[i-1], r) == 0: // it ties
			case n.Ranking == algebra.Dense:
				rank++
			default:
				rank = int64(i + 1)
			}
			if n.Limit == 0 || rank <= n.Limit {
				all = append(all, r.with(algebra.IDs(n.Into), value.IntOf(rank)))
			}
		}
	}
	return all
}

func (e *evaluation) over(n *algebra.Node, outer row) (all []row) {
	if n.Range > 0 {
		e.fail(fmt.Errorf("a frame of %s needs the engine", n.Range))
	}
	for _, group := range e.groups(n, outer) {
		for i, r := range group {
			first := 0
			if n.Rows > 0 {
				first = max(0, i+1-int(n.Rows))
			}
			all = append(all, r.with(algebra.IDs(n.Into), e.calls(n.Calls, group[first:i+1])...))
		}
	}
	return all
}
