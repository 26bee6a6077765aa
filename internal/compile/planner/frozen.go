package planner

import "github.com/tridentd/tridentd/internal/compile/algebra"

// A query plans the views that it reads again, and shares their operators because it arrives at the same ones. A rule
// that is newer than a view's stored plan must therefore leave that view alone: see algebra.Columns.Frozen.

// isFrozen reports whether n is the top of a frozen view or shared subtree.
func isFrozen(n *node, columns *algebra.Columns) bool {
	return n.Op == algebra.View && columns.Frozen[n.Name]
}

// freezeShared freezes the shared subtrees that the frozen parts of a tree refer to. frozen says that n is in such a part.
func freezeShared(n *node, columns *algebra.Columns, frozen bool) {
	frozen = frozen || isFrozen(n, columns)
	if frozen && n.Op == algebra.Shared {
		columns.Frozen[n.Name] = true
	}
	for _, in := range n.In {
		freezeShared(in, columns, frozen)
	}
}
