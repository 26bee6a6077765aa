package sqlexpr

import (
	"slices"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// The collation of an expression follows from those of its operands, whatever it computes. So it is derived here from
// the syntax, and no function has to pass it on. Without SET lc_collate, the only one is C.

// deriveCollation gives the value of a node its collation. The operands have just been bound.
func (b *Binder) deriveCollation(n *ast.Node, v sqlfunc.Value) sqlfunc.Value {
	if !b.tracksCollations() || v.Bad() {
		return v
	}
	c := v.Collation
	if operands := operandsOf(n); operands != nil {
		c = b.CollationOf(operands...)
	}
	if n.GetSubLink() != nil {
		c.Explicit = false
	}
	if c.Explicit && b.report(position(n), c.Check()) {
		return sqlfunc.Value{}
	}
	if own := b.TypeCollation(n.GetTypeCast().GetTypeName()); own != "" && !c.Explicit {
		c = sqlfunc.Collation{Name: own}
	}
	if c == (sqlfunc.Collation{}) && v.X.Op == scalar.Constant {
		c = b.Locale.Declared(v, "").Collation
	}
	return b.noteCollation(n, v.WithCollation(c))
}

// noteCollation remembers the collation of a node's value for CollationOf, and returns the value.
func (b *Binder) noteCollation(n *ast.Node, v sqlfunc.Value) sqlfunc.Value {
	if v.Collation != b.collations[n] {
		if b.collations == nil {
			b.collations = map[*ast.Node]sqlfunc.Collation{}
		}
		b.collations[n] = v.Collation
	}
	return v
}

// CollationOf returns the collation that some expressions have together, as they were last bound.
func (b *Binder) CollationOf(nodes ...*ast.Node) (c sqlfunc.Collation) {
	for _, n := range nodes {
		if named := n.GetNamedArgExpr(); named != nil {
			n = named.Arg
		}
		c = c.Combine(b.collations[n])
	}
	return c
}

// TypeCollation returns the collation that a domain declares. It returns "" for any other type, and for nil.
func (b *Binder) TypeCollation(n *ast.TypeName) string {
	if n == nil {
		return ""
	}
	if _, declared := b.FindType(n.Names); declared != nil {
		return declared.Collation
	}
	return ""
}

// operandsOf returns the operands that a node takes its collation from. It returns nil for a node that has its own
// collation.
func operandsOf(n *ast.Node) (all []*ast.Node) {
	switch n := n.GetNode().(type) {
	case *ast.Node_AExpr:
		return []*ast.Node{n.AExpr.Lexpr, n.AExpr.Rexpr}
	case *ast.Node_AArrayExpr:
		return n.AArrayExpr.Elements
	case *ast.Node_AIndirection:
		return []*ast.Node{n.AIndirection.Arg}
	case *ast.Node_CoalesceExpr:
		return n.CoalesceExpr.Args
	case *ast.Node_MinMaxExpr:
		return n.MinMaxExpr.Args
	case *ast.Node_TypeCast: // it binds the elements of an ARRAY itself
		return append([]*ast.Node{n.TypeCast.Arg}, n.TypeCast.Arg.GetAArrayExpr().GetElements()...)
	case *ast.Node_CaseExpr:
		for _, arm := range n.CaseExpr.Args {
			all = append(all, arm.GetCaseWhen().Result)
		}
		return append(all, n.CaseExpr.Defresult)
	case *ast.Node_FuncCall:
		all = slices.Clone(n.FuncCall.Args)
		if n.FuncCall.AggWithinGroup {
			all = append(all, n.FuncCall.AggOrder[0].GetSortBy().Node)
		}
		return append(all, nil) // without arguments it has the default, whatever an inlined body has
	}
	return nil
}

// Determinate is called where a value needs a collation. It reports an error if the value's operands have conflicting
// collations.
func (b *Binder) Determinate(v sqlfunc.Value, at int) sqlfunc.Value {
	if err := v.Collation.Check(); err != nil {
		return b.Errorf(pgerror.CollationMismatch, at, "choose one with COLLATE", "%v", err)
	}
	return v
}
