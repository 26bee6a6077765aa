package sqlfunc

import (
	"encoding/binary"
	"slices"

	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// A stored number has no trailing zeros, and readers add those of its type. The type of coalesce(price, 0) has no single
// scale, so a view stores the scale of each such value with its row. Package op/view describes the layout.

var appendScale = helper("append_scale(bytea,int4,int4) bytea", fnN(func(args list) (value.Value, error) {
	scales := binary.AppendUvarint(slices.Clone(args[0].Bytes()), uint64(args[1].Int()))
	return value.BytesOf(binary.AppendUvarint(scales, uint64(args[2].Int()))), nil
}))

// AppendScale adds the scale of the column at a position to the scales of a row, which are nil at first.
func AppendScale(scales *scalar.Expr, position int, column Value) *scalar.Expr {
	if scales == nil {
		scales = Constant(Bytea, value.BytesOf([]byte{})).X
	}
	return appendScale.node(scales, integer(position).X, Coalesce(scaleOf.node(column.Text), integer(0).X))
}

// ScaleOrigins follows the Value.Text of a number, or its scale, back to where it is decided.
type ScaleOrigins struct {
	// Lineage has the expressions that each computed column comes from.
	Lineage map[scalar.ColumnID][]*scalar.Expr
	// Declared has the results of AreDeclared for columns, as far as they are known. It must not be nil.
	Declared map[scalar.ColumnID]bool
}

// AreDeclared reports whether the scales in a Value.Text come from what the query declares: numeric(p,s), round or a
// literal. It is false for a quotient, and for a column without a scale. The digests of queries depend on the answer.
func (o ScaleOrigins) AreDeclared(e *scalar.Expr) bool {
	f := byFunc[e.Func]
	choosesScale := f != nil && f.result == scaled && f.plain == nil
	switch {
	case e.Type.Kind == vec.Decimal, e.Type.Kind == vec.Bool: // it carries no scale
		return true
	case choosesScale, AssumesScale(e):
		return false
	case e.Op == scalar.Column:
		if _, ok := o.Declared[e.Column]; !ok {
			o.Declared[e.Column] = o.allDeclared(o.Lineage[e.Column])
		}
		return o.Declared[e.Column]
	}
	return hasScaledBranch(e) || o.allDeclared(e.Args)
}

func (o ScaleOrigins) allDeclared(all []*scalar.Expr) bool {
	return !slices.ContainsFunc(all, func(e *scalar.Expr) bool { return !o.AreDeclared(e) })
}

// hasScaledBranch reports whether a text, or one of its branches, has a constant number of digits after the point.
func hasScaledBranch(text *scalar.Expr) bool {
	if text.Op == scalar.If || text.Op == scalar.Coalesce {
		return slices.ContainsFunc(text.Args, hasScaledBranch)
	}
	return text.Func == withScale.scalar && isConstant(text.Args[1]) && text.Args[1].Value.Int() > 0
}
