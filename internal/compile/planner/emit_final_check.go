package planner

import "github.com/tridentd/tridentd/internal/compile/algebra"

// NotFinalError is returned for a final query with a step that cannot work in event time.
type NotFinalError struct {
	// Step is the first such node. The rows of its inputs are final, unless it is a view.
	Step *algebra.Node
}

func (e *NotFinalError) Error() string {
	return "a step of the kind " + string(e.Step.Op) + " has no event time"
}

// checkFinal returns a NotFinalError for a final query, unless all its operators emit each row once, by the watermark.
func checkFinal(root *node) error {
	if !root.Final {
		return nil
	}
	if step := firstNotFinal(root.In[0]); step != nil {
		return &NotFinalError{Step: step}
	}
	return nil
}

func firstNotFinal(n *node) *node {
	inputs, isFinal := n.In, false
	switch n.Op {
	case algebra.Reference:
		type key struct{}
		return algebra.Derive(n.Layer, key{}, func() *node { return firstNotFinal(n.Layer.Root) })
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
		if step := firstNotFinal(in); step != nil {
			return step
		}
	}
	if !isFinal || n.ReadsClock() {
		return n
	}
	return nil
}
