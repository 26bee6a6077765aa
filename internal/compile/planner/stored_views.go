package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// A query plans the views that it reads again, and shares their operators because it arrives at the same ones. That fails
// if the planner has changed since a view was stored. The query would then compute the view a second time, from input
// that may be gone. It refers to the view's stored plan instead.

// referToStored replaces the views in algebra.Columns.Stored by references to those plans. A stored plan offers only the
// view's columns, so a view stays if the query needs more of it, such as a sort key that it does not select.
func referToStored(root *node, columns *algebra.Columns) *node {
	isStored := func(n *node) bool { return isMaterialized(n) && columns.Stored[n.Name] != nil }
	if len(columns.Stored) == 0 || !root.In[0].Contains(isStored) {
		return root
	}
	root = pruneColumns(root, columns)
	var rewrite func(n *node) *node
	rewrite = func(n *node) *node {
		if n != root && isStored(n) {
			if ref := referenceTo(columns.Stored[n.Name], n); !needsMoreThan(ref, n, root) {
				return ref
			}
		}
		var inputs []*node
		for _, in := range n.In {
			inputs = append(inputs, rewrite(in))
		}
		return n.On(inputs...)
	}
	return rewrite(root)
}

// referenceTo returns a reference to a stored plan that has the columns of a bound view, or of a reference to one.
func referenceTo(stored *algebra.Layer, view *node) *node {
	ref := &node{Op: algebra.Reference, Name: view.Name, Layer: stored, From: stored.Columns}
	ref.Mentions = view.Mentions
	ref.Within = view.Within
	if view.Op == algebra.Reference {
		ref.Into = slices.Clone(view.Into[:len(stored.Columns)])
		return ref
	}
	for _, c := range view.Columns[0] {
		ref.Into = append(ref.Into, view.Column(c))
	}
	return ref
}

// needsMoreThan reports whether the rest of a tree reads a column of a view that ref lacks.
func needsMoreThan(ref, view, tree *node) bool {
	if tree == view {
		return false
	}
	isLacking := func(c id) bool { return view.Has(c) && !ref.Has(c) }
	needsMore := func(in *node) bool { return needsMoreThan(ref, view, in) }
	return slices.ContainsFunc(tree.Uses(), isLacking) || slices.ContainsFunc(tree.In, needsMore)
}
