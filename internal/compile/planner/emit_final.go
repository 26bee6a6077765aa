package planner

import (
	"slices"
	"time"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// emitFinal makes the remaining operators of a final query wait for the watermark. Each needs a column that follows the
// event time: in its key, at the start of its order, or in the conditions of a join. checkFinal refuses the others.
func emitFinal(root *node, columns *algebra.Columns) *node {
	f := finalizer{columns: columns, timings: timings{}}
	return rewriteFinal(root, false, func(n *node) *node {
		switch {
		case n.Closes != nil:
		case n.Op == algebra.Join:
			return f.join(n, n.Exprs)
		case n.Op == algebra.Filter && n.In[0].Op == algebra.Join && n.In[0].Kind == algebra.Inner:
			return n.On(f.join(n.In[0], n.Exprs))
		case n.Op == algebra.Aggregate && n.Windows == algebra.Windows{}:
			f.aggregate(n)
		case n.Op == algebra.Rank:
			f.closeByKey(n)
		case n.Op == algebra.Over:
			f.over(n)
		}
		return n
	})
}

// rewriteFinal is algebra.Node.Rewrite for the nodes that belong to queries with the option emit.
func rewriteFinal(n *node, hasEmit bool, f func(*node) *node) *node {
	return rewriteWithEmit(n, hasEmit, func(n *node, hasEmit bool) *node {
		if !hasEmit {
			return n
		}
		return f(n)
	})
}

// rewriteWithEmit is algebra.Node.Rewrite, and tells f whether a node belongs to a query with the option emit. Each
// materialized view has its own setting, so that all its readers share its operators. A reader of open windows implies the
// option. f may modify only such a node.
func rewriteWithEmit(n *node, hasEmit bool, f func(n *node, hasEmit bool) *node) *node {
	if n.Op == algebra.View {
		hasEmit = n.Final || hasUpdates.Finds(n)
	}
	var inputs []*node
	for _, in := range n.In {
		inputs = append(inputs, rewriteWithEmit(in, hasEmit, f))
	}
	if hasEmit || !slices.Equal(inputs, n.In) {
		n = n.On(inputs...)
	}
	return f(n, hasEmit)
}

// copySharedIntoFinal replaces the references to shared subtrees in final queries, because those hide event times.
func copySharedIntoFinal(root *node, columns *algebra.Columns) *node {
	copied := 0
	var expand func(*node) *node
	expand = func(n *node) *node {
		if n.Op != algebra.Shared || copied > MaxNodes {
			return n
		}
		n = expandShared(n, columns)
		copied += n.Size()
		return rewriteFinal(n, true, expand)
	}
	return rewriteFinal(root, false, expand)
}

type finalizer struct {
	columns *algebra.Columns
	timings timings
}

// waitFor makes an operator wait until no further row can have the value that a row has in a column. It returns the
// column from which the wait counts.
func (f finalizer) waitFor(n *node, c id, t timing) id {
	n.Closes = new(t.most + 1)
	if !t.isLocal() {
		return c
	}
	in, end := f.columns.Compute(n.In[0], "window_end", t.local.End(n.In[0].Ref(c)))
	n.In = []*node{in}
	return end[0]
}

// closeByKey makes an operator wait for the key that follows the event time most closely, and puts that first.
func (f finalizer) closeByKey(n *node) (best timing, ok bool) {
	var key id
	for _, c := range n.Keys {
		t, isTime := f.timings.of(n.In[0]).columns[c]
		fits := isTime && !t.nullable && (t.isBound || n.Op != algebra.Aggregate) // the open windows are listed in memory
		if fits && (key == 0 || t.most-t.least < best.most-best.least) {
			key, best = c, t
		}
	}
	if key != 0 {
		n.Keys = algebra.Distinct(append([]id{f.waitFor(n, key, best)}, n.Keys...)...)
	}
	return best, key != 0
}

// aggregate puts each group into the window of one microsecond at whose end it is complete.
func (f finalizer) aggregate(n *node) {
	t, ok := f.closeByKey(n)
	if !ok {
		return
	}
	if whole := n.Closes.Truncate(time.Microsecond); whole < *n.Closes {
		n.Closes = new(whole + time.Microsecond)
	} else {
		n.Closes = new(whole)
	}
	n.Reach = max(*n.Closes-time.Microsecond-t.least, 0)
	addInstantWindows(n, n.Keys[0], f.columns)
}

func (f finalizer) over(n *node) {
	if n.Range == 0 {
		if _, ok := f.closeByKey(n); ok {
			n.Order = append([]algebra.Sort{{Column: n.Keys[0]}}, n.Order...)
			return
		}
	}
	if len(n.Order) == 0 || n.Order[0].Descending {
		return
	}
	first := orderOfNumber(n.In[0], n.Order[0].Column, n.Keys)
	t, ok := f.timings.of(n.In[0]).columns[first]
	if !ok || t.nullable || t.isLocal() && n.Range > 0 {
		return
	}
	if c := f.waitFor(n, first, t); c != n.Order[0].Column {
		n.Order = append([]algebra.Sort{{Column: c}}, n.Order...)
	}
}

// orderOfNumber returns the time by which a column numbers the rows with equal keys, or else the column itself. The
// binder orders frames by such a number, so that they all break ties alike.
func orderOfNumber(n *node, c id, keys []id) id {
	for _, in := range n.In {
		if in.Has(c) {
			return orderOfNumber(in, c, keys)
		}
	}
	if n.Op != algebra.Over || n.Closes == nil || n.Rows > 0 || n.Range > 0 || !slices.Equal(n.Keys, keys) {
		return c
	}
	if call := n.Calls[slices.Index(algebra.IDs(n.Into), c)]; call.Fn != aggfunc.Count.Name || len(call.Args) > 0 {
		return c
	}
	return n.ClosingTime()
}

// join returns a join as an interval join, if its keys or the conditions allow that.
func (f finalizer) join(n *node, conditions []*expr) *node {
	if n.Between != nil || n.Kind == algebra.Semi {
		return n
	}
	left, right := n.In[0], n.In[1]
	for i, key := range n.Columns[0] {
		l, okLeft := f.timings.of(left).columns[key]
		r, okRight := f.timings.of(right).columns[n.Columns[1][i]]
		matchesNulls := n.NullsMatch && l.nullable && r.nullable
		if okLeft && okRight && l.local == r.local && !matchesNulls {
			return withInterval(n, &[2]time.Duration{r.least - l.most, r.most - l.least})
		}
	}
	return withInterval(n, intervalOfLagging(conditions, left, right, f.lagOf))
}

func (f finalizer) lagOf(n *node, c id) (lag, bool) {
	t, ok := f.timings.of(n).columns[c]
	return t.lag, ok && !t.isLocal()
}
