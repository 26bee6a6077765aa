package expr

import (
	"maps"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/lang/expr/ast"
)

// Fields lists the names that e refers to, sorted, with a field of a record or a member of an object as "a.b". It omits
// the parameters of lambdas.
func (e *Expr) Fields() []string {
	seen := map[string]bool{}
	var params []string
	var walk func(n ast.Node)
	walk = func(n ast.Node) {
		if l, ok := n.(*ast.LambdaNode); ok {
			params = append(params, l.Param)
			defer func() { params = params[:len(params)-1] }()
		}
		if path, ok := pathOf(n); ok {
			if root, _, _ := strings.Cut(path, "."); !slices.Contains(params, root) && path != envName {
				seen[path] = true
			}
			return
		}
		children(n, walk)
	}
	walk(e.node)
	return slices.Sorted(maps.Keys(seen))
}

// Name returns the name that e refers to. ok is false unless the whole expression is a single name.
func (e *Expr) Name() (name string, ok bool) { return pathOf(e.node) }

// envName is the record of all fields, for names that are not identifiers: $env["user-id"].
const envName = "$env"

// pathOf returns the name that n refers to, if n is a name: a, a.b, a["b"], $env["a"].
func pathOf(n ast.Node) (string, bool) {
	switch x := n.(type) {
	case *ast.IdentifierNode:
		return x.Value, true
	case *ast.ChainNode:
		return pathOf(x.Node)
	case *ast.MemberNode:
		p, ok := x.Property.(*ast.StringNode)
		if !ok {
			return "", false
		}
		record, ok := pathOf(x.Node)
		if !ok {
			return "", false
		}
		if record == envName {
			return p.Value, true
		}
		return record + "." + p.Value, true
	}
	return "", false
}

// withinValue reports whether the name n is not a field itself, but a member of a field's value.
func (b *binder) withinValue(n ast.Node) bool {
	for whole := true; ; whole = false {
		if chain, ok := n.(*ast.ChainNode); ok {
			n = chain.Node
		}
		path, _ := pathOf(n)
		if path == envName {
			return false
		}
		if f, _, ok := b.lookup(path); ok {
			return !whole && f.Type.Kind == vec.Any && !f.Closed
		}
		member, ok := n.(*ast.MemberNode)
		if !ok {
			return false
		}
		n = member.Node
	}
}
