package sqlexpr

import (
	"slices"

	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
)

// IfValue returns yes where the condition is true, and otherwise no. Their types may differ only in their modifiers.
func IfValue(condition *scalar.Expr, yes, no sqlfunc.Value) sqlfunc.Value {
	if anyBad(yes, no) {
		return sqlfunc.Value{}
	}
	return sqlfunc.Case([]*scalar.Expr{condition}, []sqlfunc.Value{yes, no})
}

// CoalesceValues is sqlfunc.Coalesce for two values whose types differ at most in their modifiers.
func CoalesceValues(a, b sqlfunc.Value) sqlfunc.Value {
	if anyBad(a, b) {
		return sqlfunc.Value{}
	}
	return sqlfunc.FirstNotNull(a, b)
}

func anyBad(all ...sqlfunc.Value) bool { return slices.ContainsFunc(all, sqlfunc.Value.Bad) }
