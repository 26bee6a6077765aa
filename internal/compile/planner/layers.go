package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// CanRefer reports whether queries can refer to a bound view. If Split may have to take the view apart, they need a
// copy of it instead.
func CanRefer(l *algebra.Layer) bool {
	type key struct{}
	return algebra.Derive(l, key{}, func() bool { return staysWhole(l) })
}

func staysWhole(l *algebra.Layer) bool {
	unstored := l.Columns
	if !l.Plain {
		unstored = unstored[len(l.Root.Columns[0]):]
	}
	if slices.ContainsFunc(unstored, func(c id) bool { return !isStorable(l.Root.Column(c)) }) {
		return false
	}
	if !l.Root.Contains(func(n *node) bool { return isRecursive(n) || n.ReadsClock() }) {
		return true
	}
	root := l.Root.Copy()
	root.Columns = [][]id{l.Columns, nil}
	_, err := Plan(root, l.IDs.Fork())
	return err == nil
}

// layerPlanner gives the references of one tree the plans of their layers.
type layerPlanner struct {
	columns *algebra.Columns
	bound   map[*algebra.Layer]*algebra.Layer // for each result of plan
}

// prepare lets the rules see the keys and the windows that only a plan shows. Which columns the tree needs is not
// known yet, so it assumes the views' values.
func (p layerPlanner) prepare(root *node) (*node, error) {
	isBound := func(n *node) bool { return n.Op == algebra.Reference && n.Layer.IDs != nil }
	if p.columns.PlanLayer == nil || !root.Contains(isBound) {
		return root, nil
	}
	var err error
	root = root.Rewrite(func(n *node) *node {
		if err == nil && isBound(n) {
			values := map[id]bool{}
			for _, c := range n.Into[:len(n.Layer.Root.Columns[0])] {
				values[c.ID] = true
			}
			err = p.plan(n, values)
		}
		return n
	})
	return root, err
}

// finish gives the references of a planned tree the columns that it uses.
func (p layerPlanner) finish(root *node) (*node, error) {
	if len(p.bound) == 0 {
		return root, nil
	}
	used := map[id]bool{}
	root.Contains(func(n *node) bool {
		for _, c := range n.Uses() {
			used[c] = true
		}
		return false
	})
	var err error
	root = root.Rewrite(func(n *node) *node {
		if err != nil || p.bound[n.Layer] == nil { // it is no reference, or one to a stored plan
			return n
		}
		n.Layer = p.bound[n.Layer]
		if err = p.plan(n, used); err == nil {
			n.Into, _ = split(n.Into, func(c algebra.Column) bool { return slices.Contains(n.Layer.Columns, n.InLayer(c.ID)) })
			n.From = n.Layer.Columns
		}
		return n
	})
	return root, err
}

// plan replaces the bound layer of a reference.
func (p layerPlanner) plan(ref *node, used map[id]bool) error {
	planned, err := p.columns.PlanLayer(ref.Narrowed(used))
	if err != nil {
		return err
	}
	p.bound[planned] = ref.Layer
	ref.Layer = planned
	return nil
}

// branchesOf is countBranches for a layer.
func branchesOf(l *algebra.Layer) int {
	type key struct{}
	return algebra.Derive(l, key{}, func() int {
		shared := map[string]int{}
		for _, subtree := range l.Root.In[1:] {
			shared[subtree.Name] = countBranches(subtree, shared)
		}
		return min(countBranches(l.Root.In[0], shared), MaxNodes)
	})
}
