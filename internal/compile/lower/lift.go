package lower

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// The planner tests a condition on the key of an aggregate before that aggregate. Testing it afterwards gives the same
// results, and lets an edit that adds the condition keep the stored groups. The same holds for window functions.

// keyCondition is a condition on the input of an operator that reads only its key.
type keyCondition struct {
	id                 string
	onInput, onResults *scalar.Expr
}

// stepsBefore lists the filters, projections and lookups that lead to an operator with one input, from the top.
func stepsBefore(n *algebra.Node) (steps []*algebra.Node) {
	if n.Op != algebra.Aggregate && n.Op != algebra.Rank && n.Op != algebra.Over {
		return nil
	}
	for in := n.In[0]; in.Op == algebra.Filter || in.Op == algebra.Project || in.Finds != ""; in = in.In[0] {
		steps = append(steps, in)
	}
	return steps
}

// keyConditions lists the conditions that could be lifted above an operator, in the order in which they are tested.
func (ls *labels) keyConditions(n *algebra.Node) (all []keyCondition) {
	position := func(id algebra.ID) digest { return digestOf(slices.Index(n.Keys, id)) }
	isOther := func(id algebra.ID) bool { return !slices.Contains(n.Keys, id) }
	steps := stepsBefore(n)
	for i, step := range slices.Backward(steps) {
		if step.Op != algebra.Filter {
			continue
		}
		for _, condition := range step.Exprs {
			e := condition
			if slices.ContainsFunc(e.Columns(), isOther) {
				e = overProjections(e, steps[:i])
			}
			read := e.Columns()
			if len(read) > 0 && !slices.ContainsFunc(read, isOther) && e.Deterministic() && !sqlfunc.CanFail(e) {
				all = append(all, keyCondition{string(ls.digestOver(e, position)), condition, e})
			}
		}
	}
	return all
}

// overProjections replaces the parts of an expression that later steps compute by the columns of those steps.
func overProjections(e *scalar.Expr, later []*algebra.Node) *scalar.Expr {
	for _, step := range slices.Backward(later) {
		e = e.Rewrite(func(part *scalar.Expr) *scalar.Expr {
			if i := slices.IndexFunc(step.Exprs, part.Equal); i >= 0 && step.Op == algebra.Project {
				return step.Into[i].Ref()
			}
			return part
		})
	}
	return e
}

// lift moves the conditions that the Inherits of an operator lists above it.
func (ls *labels) lift(n *algebra.Node) *algebra.Node {
	var before, after []*scalar.Expr
	for _, c := range ls.keyConditions(n) {
		if slices.Contains(n.Inherits.Lifted, c.id) {
			before = append(before, c.onInput)
			after = append(after, c.onResults)
		}
	}
	if before == nil || n.Inherits.Guards {
		return algebra.Where(n, after...)
	}
	isLifted := func(e *scalar.Expr) bool { return slices.Contains(before, e) }
	steps := stepsBefore(n)
	in := steps[len(steps)-1].In[0]
	for _, step := range slices.Backward(steps) {
		if step.Op == algebra.Filter {
			in = algebra.Where(in, slices.DeleteFunc(slices.Clone(step.Exprs), isLifted)...)
		} else {
			in = step.On(append([]*algebra.Node{in}, step.In[1:]...)...)
		}
	}
	return algebra.Where(n.On(in), after...)
}
