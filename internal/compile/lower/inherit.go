package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// A stored plan lists how each of its operators differs from a new one, so that it fits the rows of an earlier version:
// see algebra.Inheritance. This file copies a tree, and attaches those entries to their operators.

// forest holds the class of each node of a tree and of the layers that it refers to. It adds nothing to a plan.
type forest struct {
	*Lowerer
	ofNode  map[*algebra.Node]*class
	nodes   []*algebra.Node // each after its inputs
	results []label         // the columns of the root, as they are stored
}

func newForest(root *algebra.Node) *forest {
	f := &forest{Lowerer: New(nil, nil), ofNode: map[*algebra.Node]*class{}}
	f.results = f.add(root).labelled.All(root.Columns[1])
	return f
}

func (f *forest) add(root *algebra.Node) *classifier {
	for _, ref := range root.References() {
		if layer := ref.Layer; f.ofNode[layer.Root] == nil {
			f.add(layer.Root)
			f.layers[layer.Digest] = f.ofNode[layer.Root]
		}
	}
	k := newClassifier(&f.labels)
	k.ofNode = f.ofNode
	k.visit = func(n *algebra.Node) { f.nodes = append(f.nodes, n) }
	k.classify(root)
	return k
}

// inherited returns a copy of a tree in which each operator has its Inherits. The conditions that those list as Lifted
// are tested after their operators.
func inherited(root *algebra.Node) *algebra.Node {
	h := heir{forest: newForest(root), all: root.Inherited, copies: map[layerOfView]*algebra.Layer{}}
	return h.tree(root, root.Name)
}

// heir makes the copy that inherited returns.
type heir struct {
	*forest
	all    []algebra.Inheritance
	copies map[layerOfView]*algebra.Layer
}

type layerOfView struct {
	layer *algebra.Layer
	view  string
}

// tree copies the root of a query or a layer. view is the view whose entries apply to its operators. A subtree that
// several views share is copied once, with the entries of the first.
func (h heir) tree(root *algebra.Node, view string) *algebra.Node {
	inputs := slices.Clone(root.In)
	var rewrite func(n *algebra.Node, view string) *algebra.Node
	rewrite = func(n *algebra.Node, view string) *algebra.Node {
		if n.IsMaterialized() {
			view = n.Name
		}
		own := n.On()
		for _, in := range n.In {
			own.In = append(own.In, rewrite(in, view))
		}
		switch {
		case n.Op == algebra.Shared:
			i := 1 + slices.IndexFunc(root.In[1:], func(subtree *algebra.Node) bool { return subtree.Name == n.Name })
			if inputs[i] == root.In[i] {
				inputs[i] = rewrite(root.In[i], view)
			}
		case n.Op == algebra.Reference:
			own.Layer = h.layer(n.Layer, view)
		case isOperator(n):
			own.Inherits = h.find(view, string(h.origins.rows(h.ofNode[n])))
			return h.lift(own)
		}
		return own
	}
	inputs[0] = rewrite(root.In[0], view)
	return root.On(inputs...)
}

// layer returns the copy of a layer for a view.
func (h heir) layer(l *algebra.Layer, view string) *algebra.Layer {
	if l.Root.IsMaterialized() {
		view = l.Root.Name
	}
	key := layerOfView{l, view}
	if h.copies[key] == nil {
		h.copies[key] = &algebra.Layer{
			Root: h.tree(l.Root, view), Columns: l.Columns, Digest: string(digestOf(l.Digest, view, h.all)),
		}
	}
	return h.copies[key]
}

// find returns the entry for the operator of a view that receives some rows. It is plain if the plan lists none.
func (h heir) find(view, rows string) *algebra.Inheritance {
	for _, x := range h.all {
		if x.View == view && x.Rows == rows {
			return &x
		}
	}
	return &algebra.Inheritance{View: view, Rows: rows}
}

// isJoin reports whether a node is a join or a lookup that stores rows.
func isJoin(n *algebra.Node) bool {
	return (n.Op == algebra.Join || n.Op == algebra.Lookup) && isOperator(n)
}

// isOperator reports whether a node stores rows, and is neither a table nor a view.
func isOperator(n *algebra.Node) bool {
	return !n.IsStep() && !n.IsInput() && n.Op != algebra.Union && !n.FindsCurrentRow()
}
