package sqlexpr

import (
	"math"
	"math/big"
	"strings"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

func (b *Binder) constant(c *ast.A_Const) sqlfunc.Value {
	switch {
	case c.Isnull:
		return sqlfunc.Null(sqlfunc.Unknown)
	case c.GetIval() != nil:
		return sqlfunc.Constant(sqlfunc.Int4, value.IntOf(int64(c.GetIval().Ival)))
	case c.GetFval() != nil:
		return b.number(c.GetFval().Fval, int(c.Location))
	case c.GetBoolval() != nil:
		return sqlfunc.Constant(sqlfunc.Bool, value.BoolOf(c.GetBoolval().Boolval))
	case c.GetSval() != nil:
		return sqlfunc.Constant(sqlfunc.Unknown, value.StringOf(c.GetSval().Sval))
	}
	return b.Errorf(pgerror.FeatureNotSupported, int(c.Location), `write bytes as '\x0aff'::bytea`,
		"bit strings are not supported")
}

// number binds a literal with a point or an exponent, or an integer that the parser has not converted.
func (b *Binder) number(text string, at int) sqlfunc.Value {
	text = strings.ReplaceAll(text, "_", "")
	if strings.ContainsAny(text, "xXoObB") && len(text) < decimal.MaxDigits {
		if n, ok := new(big.Int).SetString(text, 0); ok {
			text = n.String()
		}
	}
	if n, err := pgtext.ParseInt(text, 64); err == nil {
		if n >= math.MinInt32 && n <= math.MaxInt32 {
			return sqlfunc.Constant(sqlfunc.Int4, value.IntOf(n))
		}
		return sqlfunc.Constant(sqlfunc.Int8, value.IntOf(n))
	}
	n, err := pgtext.ParseNumeric(text)
	if b.report(at, err) {
		return sqlfunc.Value{}
	}
	return sqlfunc.Number(n)
}

func (b *Binder) typeCast(c *ast.TypeCast, s Scope) sqlfunc.Value {
	at := position(c.Arg)
	if unqualified(c.TypeName.Names) == "interval" && len(c.TypeName.Typmods) > 0 && c.TypeName.ArrayBounds == nil {
		return b.restrictedInterval(c, s)
	}
	if unqualified(c.TypeName.Names) == "unknown" && c.Arg.GetAConst().GetIsnull() { // as PostgreSQL prints an untyped null
		return b.bind(c.Arg, s)
	}
	t, ok := b.Type(c.TypeName)
	if array := c.Arg.GetAArrayExpr(); array != nil && ok && t.Array {
		return b.asDeclared(b.typedArray(array, t, s), c.TypeName, s)
	}
	if ok && b.composite(t) != nil {
		return b.asDeclared(b.rowAs(c.Arg, t, s), c.TypeName, s)
	}
	v := b.bind(c.Arg, s)
	if !ok || v.Bad() {
		return sqlfunc.Value{}
	}
	b.checkCast(operandCastType(v.Type, c.Arg), namedCastType(t, c.TypeName), at)
	return b.asDeclared(b.builtinCast(v, t, sqlfunc.Explicit, at), c.TypeName, s)
}

func (b *Binder) array(a *ast.A_ArrayExpr, s Scope) sqlfunc.Value {
	at := int(a.Location)
	if len(a.Elements) == 0 {
		return b.Errorf(pgerror.IndeterminateDatatype, at, "add a cast, as in ARRAY[]::text[]",
			"the type of an empty array is unknown")
	}
	all := b.Unify("ARRAY", at, b.bindAll(a.Elements, s)...)
	if anyBad(all...) {
		return sqlfunc.Value{}
	}
	return b.at(at)(sqlfunc.Array(all...))
}

// typedArray binds ARRAY[…]::t, which casts each element by itself.
func (b *Binder) typedArray(a *ast.A_ArrayExpr, t sqlfunc.Type, s Scope) sqlfunc.Value {
	if len(a.Elements) == 0 {
		return sqlfunc.Constant(t, value.ListOf(nil))
	}
	all := make([]sqlfunc.Value, len(a.Elements))
	for i, n := range a.Elements {
		if n.GetRowExpr() != nil {
			all[i] = b.rowAs(n, t.Elem(), s)
			continue
		}
		v := b.bind(n, s)
		if v.Type.Array {
			return b.at(int(a.Location))(v, pgtext.ErrDimensions)
		}
		all[i] = b.Cast(v, t.Elem(), sqlfunc.Explicit, position(n))
	}
	if anyBad(all...) {
		return sqlfunc.Value{}
	}
	return b.at(int(a.Location))(sqlfunc.Array(all...))
}

func (b *Binder) subscripts(n *ast.A_Indirection, at int, s Scope) sqlfunc.Value {
	v := b.bind(n.Arg, s)
	if v.Type.Array && len(n.Indirection) > 1 && n.Indirection[1].GetAIndices() != nil {
		return b.at(at)(v, pgtext.ErrDimensions)
	}
	for _, step := range n.Indirection {
		index := step.GetAIndices()
		if index == nil {
			v = b.field(v, step.GetString_().GetSval(), at)
			continue
		}
		var bounds [2]sqlfunc.Value
		for i, bound := range []*ast.Node{index.Lidx, index.Uidx} {
			if bound == nil {
				continue
			}
			bounds[i] = b.bind(bound, s)
			if bounds[i].Bad() {
				v = sqlfunc.Value{}
			}
		}
		switch {
		case v.Bad():
		case index.IsSlice:
			v = b.at(at)(sqlfunc.Slice(v, bounds[0], bounds[1]))
		default:
			v = b.at(at)(sqlfunc.Subscript(v, bounds[1]))
		}
	}
	return v
}
