package lower

import (
	"github.com/tridentd/tridentd/internal/compile/algebra"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// Spellings holds expressions as they were written, by what they compute. It gives a stored plan the scalar.Sources
// that its messages need.
type Spellings map[string]*scalar.Expr

// Add adds the expressions of a tree that has been planned from a query's text.
func (s Spellings) Add(root *algebra.Node) {
	identifyExpressions(root, func(e *scalar.Expr, identity string) {
		if s[identity] == nil {
			s[identity] = e
		}
	})
}

// Restore returns a tree from algebra.Unmarshal with the Sources of its expressions. Nothing else changes.
func (s Spellings) Restore(root *algebra.Node) *algebra.Node {
	written := map[*scalar.Expr]*scalar.Expr{}
	identifyExpressions(root, func(e *scalar.Expr, identity string) { written[e] = s[identity] })
	return root.Rewrite(func(n *algebra.Node) *algebra.Node {
		return n.WithExpressions(func(e *scalar.Expr) *scalar.Expr {
			if written[e] == nil {
				return e.Rewrite(withGeneralText)
			}
			return spelledLike(e, written[e])
		})
	})
}

// identifyExpressions calls f for each expression of a tree. Those with the same identity have the same shape.
func identifyExpressions(root *algebra.Node, f func(e *scalar.Expr, identity string)) {
	k := newClassifier(new(labels))
	k.visit = func(n *algebra.Node) {
		for _, e := range n.Expressions() {
			f(e, k.text(k.labelled.Expr(e)))
		}
	}
	k.classify(root)
}

// spelledLike returns e with the Sources of an expression of the same shape.
func spelledLike(e, written *scalar.Expr) *scalar.Expr {
	c := *e
	c.Source = written.Source
	c.Args = nil
	for i, arg := range e.Args {
		c.Args = append(c.Args, spelledLike(arg, written.Args[i]))
	}
	return &c
}

// withGeneralText names a node that this build's planner no longer produces.
func withGeneralText(e *scalar.Expr) *scalar.Expr {
	e.Text = "an expression"
	return e
}
