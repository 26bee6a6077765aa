package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// aggregateByTime recognizes an aggregate by the windows or sessions of a stream's event time. It emits each window
// once, when the watermark closes it, and then forgets it.
func aggregateByTime(root *node, columns *algebra.Columns) *node {
	return rewriteWithEmit(root, false, func(n *node, hasEmit bool) *node { return withWindows(n, hasEmit, columns) })
}

// withWindows is aggregateByTime for one node. hasEmit says that its query has the option emit.
func withWindows(n *node, hasEmit bool, columns *algebra.Columns) *node {
	if n.Op != algebra.Aggregate {
		return n
	}
	var steps []*node // from the top
	w := n.In[0]
	for ; w.Op == algebra.Filter || w.Op == algebra.Project || isSystemTime(w); w = w.In[0] {
		steps = append(steps, w)
	}
	if w.Op != algebra.Window && w.Op != algebra.Session || w.Exprs[0].Column == 0 || w.Exprs[0].Column != w.In[0].EventTime() {
		return n
	}
	isBound := func(c id) bool { return slices.Contains(algebra.IDs(w.Into), c) }
	in, after := w.In[0], []*expr(nil)
	for _, s := range slices.Backward(steps) {
		if s.Op == algebra.Filter {
			ofGroups, ofRows := split(s.Exprs, func(c *expr) bool { return readsAny(c, isBound) && readsOnly(c, n.Keys) })
			after = append(after, ofGroups...)
			s = (&node{Op: algebra.Filter, Exprs: ofRows})
			if len(ofRows) == 0 {
				continue
			}
		}
		if slices.ContainsFunc(s.Uses(), isBound) || w.Op == algebra.Session && (s.Op == algebra.Filter || s.Kind == algebra.Inner) {
			return n
		}
		if isSystemTime(s) {
			in = s.On(in, s.In[1])
		} else {
			in = s.On(in)
		}
	}
	bounds, keys := split(n.Keys, isBound)
	if len(bounds) == 0 || slices.ContainsFunc(algebra.ColumnsOf(n.Expressions()...), isBound) {
		return n
	}
	if w.Windows.ShareEnds() && !slices.Contains(bounds, w.Into[0].ID) {
		return n
	}
	a := n.On(in)
	a.Keys = keys
	a.Windows = w.Windows
	a.Into = slices.Concat(n.Into, w.Into)
	if w.Op == algebra.Session {
		if !hasSameKeys(a, w) || keepsValues(a) && !hasEmit { // without the option, its results have never waited
			return n
		}
		a.Into = append(a.Into, columns.New("session_end", types.Time.Type))
	}
	return algebra.Where(a, after...)
}

func hasSameKeys(a, b *node) bool {
	return slices.Equal(slices.Sorted(slices.Values(a.Keys)), slices.Sorted(slices.Values(b.Keys)))
}

// keepsValues reports whether an aggregate has a function for which sessions must store their rows.
func keepsValues(a *node) bool {
	return slices.ContainsFunc(a.Calls, func(c algebra.Call) bool { return !aggfunc.Named(c.Fn).In(aggfunc.KeyedWindows) })
}
