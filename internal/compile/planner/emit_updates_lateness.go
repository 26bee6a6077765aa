package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// An allowed lateness holds for the whole way to its windows. Lookups and inner joins pass a late row on. Any other operator
// on that way has already emitted the results that the row would change.

// checkLateness returns an UpdatesError if a late row cannot reach the windows of a query that allows it.
func checkLateness(root *node) error {
	allowed := root.Panes.AllowedLateness
	if allowed == 0 {
		return nil
	}
	searched := map[*algebra.Layer]bool{}
	var find func(n *node) []*node // returns the last such operator, followed by its ancestors up to n
	find = func(n *node) []*node {
		inputs := n.In
		switch {
		case isMaterialized(n) && ShowsOpenWindows(n):
			if allowedLateness(n) < allowed {
				return []*node{n}
			}
			return nil // its own query has been checked
		case !n.ShowsOpen && emitsOnce(n):
			return []*node{n}
		case n.Op == algebra.Reference && !searched[n.Layer]:
			searched[n.Layer] = true
			inputs = []*node{n.Layer.Root}
		case n.Op == algebra.Lookup, n.Op == algebra.View:
			inputs = inputs[:1]
		}
		for _, in := range inputs {
			if path := find(in); path != nil {
				return append(path, n)
			}
		}
		return nil
	}
	path := find(root.In[0])
	if path == nil {
		return nil
	}
	problem := &UpdatesError{Problem: EmitsOnce, Step: path[0], Written: constructOf(path)}
	if i := slices.IndexFunc(path, isMaterialized); i >= 0 {
		problem.Step = path[i]
	}
	return problem
}

func emitsOnce(n *node) bool {
	return n.Closes != nil || hasWindows(n) || n.Op == algebra.Join && n.Kind != algebra.Inner
}

// isMaterialized reports whether a node is a materialized view, or a reference to one.
func isMaterialized(n *node) bool {
	return n.IsMaterialized() || n.Op == algebra.Reference && !n.Layer.Plain
}
