package expr

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/lang/expr/ast"
)

// Bind translates e to a typed expression over the columns of a scope, or returns all mistakes.
func (e *Expr) Bind(s *Scope) (*scalar.Expr, scalar.Errors) {
	b := binder{e: e, s: s}
	return b.result(b.expr(e.node))
}

// BindAs is Bind for a place that needs values of type t: see scalar.Builder.Coerce. what names that place in
// messages, as in "filter".
func (e *Expr) BindAs(s *Scope, what string, t vec.Type) (*scalar.Expr, scalar.Errors) {
	b := binder{e: e, s: s}
	x := b.expr(e.node)
	if len(b.Errors()) == 0 {
		x = b.Coerce(x, t, what, types.Article(t))
	}
	return b.result(x)
}

// binder translates one expression.
type binder struct {
	scalar.Builder
	e      *Expr
	s      *Scope
	params []types.Field // the parameters of the enclosing lambdas, innermost last
}

func (b *binder) result(x *scalar.Expr) (*scalar.Expr, scalar.Errors) {
	if errs := b.Errors(); len(errs) > 0 {
		return nil, errs
	}
	return x, nil
}

// source describes how n is written.
func (e *Expr) source(n ast.Node) scalar.Source {
	s := scalar.Source{Text: textOf(n), Start: e.at(leftmost(n)), At: e.at(n)}
	sign := ""
	if u, ok := n.(*ast.UnaryNode); ok && u.Operator == "-" {
		n, sign = u.Node, "-"
	}
	if _, ok := n.(*ast.FloatNode); ok {
		loc := n.Location()
		s.Digits = sign + strings.ReplaceAll(e.src[e.byteOffset(loc.From):e.byteOffset(loc.To)], "_", "")
	}
	return s
}

func (b *binder) expr(n ast.Node) *scalar.Expr {
	s := b.e.source(n)
	if path, ok := pathOf(n); ok && !b.withinValue(n) {
		return b.field(s, path)
	}
	switch x := n.(type) {
	case *ast.NilNode:
		return literal(s, value.NullValue())
	case *ast.BoolNode:
		return literal(s, value.BoolOf(x.Value))
	case *ast.IntegerNode:
		return literal(s, value.IntOf(int64(x.Value)))
	case *ast.FloatNode:
		return literal(s, value.FloatOf(x.Value))
	case *ast.StringNode:
		return literal(s, value.StringOf(x.Value))
	case *ast.BytesNode:
		return literal(s, value.BytesOf(x.Value))
	case *ast.ChainNode:
		if member, ok := x.Node.(*ast.MemberNode); ok {
			return b.member(member, true)
		}
		return b.expr(x.Node)
	case *ast.MemberNode:
		return b.member(x, false)
	case *ast.MapNode:
		return b.object(s, x)
	case *ast.LambdaNode: // an ordinary argument of a user's function that is named like filter or map
		return b.expr(x.Body)
	case *ast.UnaryNode:
		if x.Operator == "!" || x.Operator == "not" {
			return b.Not(s, x.Operator, b.expr(x.Node))
		}
		return b.Call(s, scalar.Operator(x.Operator, 1), b.expr(x.Node))
	case *ast.BinaryNode:
		return b.binary(s, x)
	case *ast.ConditionalNode:
		if x.Exp1 == x.Cond { // the first result of a ?: b is its condition, which is then true
			return b.If(s, b.expr(x.Cond), literal(b.e.source(x.Cond), value.BoolOf(true)), b.expr(x.Exp2))
		}
		return b.If(s, b.expr(x.Cond), b.expr(x.Exp1), b.expr(x.Exp2))
	case *ast.ArrayNode:
		return b.List(s, b.exprs(x.Nodes), false)
	case *ast.CallNode:
		return b.call(s, x)
	}
	panic(fmt.Sprintf("expr: %T passed the parser", n))
}

func (b *binder) exprs(nodes []ast.Node) (all []*scalar.Expr) {
	for _, n := range nodes {
		all = append(all, b.expr(n))
	}
	return all
}

func literal(s scalar.Source, v value.Value) *scalar.Expr {
	return scalar.NewConstant(s, vec.Type{Kind: vec.KindOf(v)}, v)
}

// lookup resolves a name. For the parameter of a lambda, depth says how many other lambdas are nested in between. For
// a field it is -1.
func (b *binder) lookup(name string) (f Field, depth int, ok bool) {
	root, _, dotted := strings.Cut(name, ".")
	for i, p := range slices.Backward(b.params) {
		if p.Name == root {
			return Field{Type: p.Type}, len(b.params) - 1 - i, !dotted
		}
	}
	f, ok = b.s.Lookup(name)
	return f, -1, ok
}

func (b *binder) field(s scalar.Source, name string) *scalar.Expr {
	switch f, depth, ok := b.lookup(name); {
	case ok && depth < 0:
		return scalar.NewColumn(s, f.Column, f.Type)
	case ok:
		return &scalar.Expr{Op: scalar.Element, Type: f.Type, N: depth, Source: s}
	}
	record, member, dotted := strings.Cut(name, ".")
	switch f, _, isField := b.lookup(record); {
	case b.s.IsRecord(name):
		return b.Errorf(s, b.s.nearest(name+"."), "%s is a record: name one of its fields", name)
	case dotted && b.s.IsRecord(record):
		return b.Errorf(s, b.s.nearest(name), "unknown field %s of %s", member, record)
	case dotted && isField && f.Closed:
		return b.Errorf(s, "", "unknown field %s of %s", member, record)
	case dotted && isField:
		return b.Errorf(s, "", "%s is %s and has no fields", record, types.Article(f.Type.Type))
	case dotted:
		return b.Errorf(s, b.s.nearest(record), "unknown name %s", record)
	case name == envName:
		return b.Errorf(s, `write $env["name"]`, "$env stands for all fields of the row")
	}
	if f := scalar.Builtin(name); f != nil && f.Reserved() {
		return b.Errorf(s, "write "+name+"(…)", "%s is a function", name)
	}
	return b.Errorf(s, b.s.nearest(name), "unknown field %s", name)
}

// member translates an index or a member. In a chain with "?." it is optional, and so are the members before it.
func (b *binder) member(x *ast.MemberNode, optional bool) *scalar.Expr {
	base := x.Node
	if inner, ok := base.(*ast.MemberNode); ok && optional {
		base = &ast.ChainNode{Node: inner}
	}
	return b.Member(b.e.source(x), b.expr(base), b.expr(x.Property), optional)
}

func (b *binder) object(s scalar.Source, x *ast.MapNode) *scalar.Expr {
	var parts []*scalar.Expr
	seen := map[string]bool{}
	for i, key := range x.Keys {
		name := b.expr(key)
		if text, ok := key.(*ast.StringNode); ok {
			if seen[text.Value] {
				name = b.Errorf(name.Source, "", "the member %q occurs twice", text.Value)
			}
			seen[text.Value] = true
		}
		parts = append(parts, name, b.expr(x.Values[i]))
	}
	return b.Object(s, parts)
}

func (b *binder) binary(s scalar.Source, x *ast.BinaryNode) *scalar.Expr {
	l := b.expr(x.Left)
	var r *scalar.Expr
	if list, ok := x.Right.(*ast.ArrayNode); ok && l.Type.Kind == vec.Decimal {
		r = b.List(b.e.source(list), b.exprs(list.Nodes), true)
	} else {
		r = b.expr(x.Right)
	}
	if l.Op == scalar.Invalid || r.Op == scalar.Invalid {
		return &scalar.Expr{Source: s}
	}
	switch x.Operator {
	case "&&", "and":
		return b.Logic(s, scalar.And, x.Operator, l, r)
	case "||", "or":
		return b.Logic(s, scalar.Or, x.Operator, l, r)
	case "==", "!=", "<", "<=", ">", ">=":
		return b.Compare(s, x.Operator, l, r)
	case "in":
		return b.In(s, l, r)
	case "??":
		return b.OrElse(s, l, r)
	}
	if f := scalar.Operator(x.Operator, 2); f != nil {
		return b.Call(s, f, l, r)
	}
	return b.ErrorAtOperator(s, "", "unknown operator %s", x.Operator)
}

func (b *binder) call(s scalar.Source, x *ast.CallNode) *scalar.Expr {
	name := x.Callee.(*ast.IdentifierNode).Value
	f := b.e.functions.Lookup(name)
	if ast.TakesLambda(name) && f == nil {
		return b.lambda(s, x, name)
	}
	switch args := b.exprs(x.Arguments); {
	case name == "coalesce":
		return b.Coalesce(s, args)
	case isAggregate(name) && (f == nil || len(args) == 1):
		return b.Errorf(s, "put it under aggregate: and use its result in a downstream stream",
			"%s() is an aggregate and cannot be evaluated on a single row", name)
	case f == nil:
		all := append(b.e.functions.Names(), "coalesce", "filter", "map", "any", "all")
		return b.Errorf(s, didYouMean(name, all), "unknown function %s()", name)
	default:
		return b.Call(s, f, args...)
	}
}

// lambda translates a call of filter, map, any or all.
func (b *binder) lambda(s scalar.Source, x *ast.CallNode, name string) *scalar.Expr {
	if len(x.Arguments) != 2 {
		return b.ErrorAtOperator(s, "", "%s", scalar.Arity(name, 2, 2, len(x.Arguments)))
	}
	l := x.Arguments[1].(*ast.LambdaNode)
	return b.Lambda(s, name, b.expr(x.Arguments[0]), 1+countOperators(l.Body), func(element types.Type) *scalar.Expr {
		b.params = append(b.params, types.Field{Name: l.Param, Type: element})
		defer func() { b.params = b.params[:len(b.params)-1] }()
		return b.expr(l.Body)
	})
}

// countOperators returns the number of nodes of n that have operands. Each needs a column for its results.
func countOperators(n ast.Node) int {
	count, leaf := 0, true
	children(n, func(child ast.Node) { count, leaf = count+countOperators(child), false })
	if leaf {
		return 0
	}
	return count + 1
}
