package expr

import "github.com/tridentd/tridentd/internal/lang/expr/ast"

// Member is one member of an object literal.
type Member struct {
	Name string
	// Value has the source text of the whole object, so that its errors have the right offsets.
	Value *Expr
}

// Members returns the members of an object literal whose names are constant. It returns nil for any other expression.
func (e *Expr) Members() (all []Member) {
	object, ok := e.node.(*ast.MapNode)
	if !ok {
		return nil
	}
	for i, key := range object.Keys {
		name, ok := key.(*ast.StringNode)
		if !ok {
			return nil
		}
		part := *e
		part.node = object.Values[i]
		all = append(all, Member{Name: name.Value, Value: &part})
	}
	return all
}
