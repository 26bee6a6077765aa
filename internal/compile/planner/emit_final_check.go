package planner

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
)

// NotFinalError is returned for a query with the option emit and a step that cannot work in event time.
type NotFinalError struct {
	// Step is the first such node. The rows of its inputs are final, unless it is a view.
	Step *algebra.Node
	// Written is the construct for which Step exists, if it is an operator.
	Written algebra.Construct
}

func (e *NotFinalError) Error() string { return e.Written.Text + " has no event time" }

// checkFinal returns a NotFinalError for a final query, unless all its operators emit each row once, by the watermark.
func checkFinal(root *node) error {
	if !root.Final {
		return nil
	}
	return checkFinalRows(root.In[0], nil)
}

// checkFinalRows is checkFinal for a subtree. above has the nodes from its parent to the root.
func checkFinalRows(n *node, above []*node) error {
	path := pathToNotFinal(n)
	if path == nil {
		return nil
	}
	return &NotFinalError{Step: path[0], Written: constructOf(slices.Concat(path, above))}
}

// pathToNotFinal returns the first node whose rows are not final, followed by its ancestors up to n. It is nil if there
// is none.
func pathToNotFinal(n *node) []*node {
	inputs, isFinal := n.In, false
	switch n.Op {
	case algebra.Reference:
		if !n.Layer.Plain {
			isFinal = n.AppendOnly()
			break
		}
		type key struct{}
		return slices.Clip(algebra.Derive(n.Layer, key{}, func() []*node { return pathToNotFinal(n.Layer.Root) }))
	case algebra.View:
		if n.IsMaterialized() {
			inputs = nil
		}
		isFinal = n.AppendOnly()
	case algebra.Table:
		isFinal = n.AppendOnly()
	case algebra.Lookup:
		inputs, isFinal = inputs[:1], true
	case algebra.Join:
		isFinal = n.Between != nil
	case algebra.Aggregate:
		isFinal = n.Windows != algebra.Windows{}
	case algebra.Rank, algebra.Over:
		isFinal = n.Closes != nil
	default:
		isFinal = n.IsStep() || n.Op == algebra.Union
	}
	for _, in := range inputs {
		if path := pathToNotFinal(in); path != nil {
			return append(path, n)
		}
	}
	if !isFinal || n.ReadsClock() {
		return []*node{n}
	}
	return nil
}
