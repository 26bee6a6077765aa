package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// A query plans the views that it reads again, and shares their operators because it arrives at the same ones. A rule
// that is newer than a view's stored plan must therefore leave that view alone: see algebra.Columns.Frozen.

// ageOf returns the age of the view or shared subtree whose top is n. It is zero for any other node.
func ageOf(n *node, columns *algebra.Columns) algebra.Age {
	if n.Op != algebra.View {
		return 0
	}
	return columns.Frozen[n.Name]
}

// rewriteUnfrozen is algebra.Node.Rewrite outside the parts of a tree that have the given age, or a higher one.
func rewriteUnfrozen(n *node, columns *algebra.Columns, age algebra.Age, f func(*node) *node) *node {
	if ageOf(n, columns) >= age {
		return n
	}
	var inputs []*node
	for _, in := range n.In {
		inputs = append(inputs, rewriteUnfrozen(in, columns, age, f))
	}
	return f(n.On(inputs...))
}

// rewriteUnfrozenWithReads is rewriteUnfrozen, and also gives f the columns that are read above each node.
func rewriteUnfrozenWithReads(n *node, read []id, columns *algebra.Columns, age algebra.Age, f func(*node, []id) *node) *node {
	if ageOf(n, columns) >= age {
		return n
	}
	var inputs []*node
	for _, in := range n.In {
		inputs = append(inputs, rewriteUnfrozenWithReads(in, append(read, n.Uses()...), columns, age, f))
	}
	return f(n.On(inputs...), read)
}

// freezeShared freezes the shared subtrees that the frozen parts of a tree refer to. age is the age of the part that
// contains n.
func freezeShared(n *node, columns *algebra.Columns, age algebra.Age) {
	age = max(age, ageOf(n, columns))
	if n.Op == algebra.Shared && age > columns.Frozen[n.Name] {
		columns.Frozen[n.Name] = age
	}
	for _, in := range n.In {
		freezeShared(in, columns, age)
	}
}

// withFrozenTries replaces each scalar.OnValues by a plain Try in the parts of a tree that are too old to have it. age
// is the age of the part that contains n.
func withFrozenTries(n *node, columns *algebra.Columns, age algebra.Age) *node {
	age = max(age, ageOf(n, columns))
	var inputs []*node
	for _, in := range n.In {
		inputs = append(inputs, withFrozenTries(in, columns, age))
	}
	n = n.On(inputs...)
	if age < algebra.BeforeLists {
		return n
	}
	n.Exprs = slices.Clone(n.Exprs)
	for i, e := range n.Exprs {
		n.Exprs[i] = e.Rewrite(func(x *expr) *expr {
			if x.Op == scalar.Try && x.N == scalar.OnValues {
				x.N = 0
			}
			return x
		})
	}
	return n
}
