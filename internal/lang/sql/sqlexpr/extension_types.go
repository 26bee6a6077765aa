package sqlexpr

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/plan"
)

func withoutSchema(name string) string { return name[strings.LastIndexByte(name, '.')+1:] }

// extensionOperator drops the schema from OPERATOR(public.->) if an operand is a citext or an hstore, or is bad.
func extensionOperator(op string, operands ...sqlfunc.Value) string {
	if slices.ContainsFunc(operands, func(v sqlfunc.Value) bool { return v.Bad() || v.Type.IsExtension() }) {
		return withoutSchema(op)
	}
	return op
}

// binary applies an operator as it is written.
func (b *Binder) binary(op string, l, r sqlfunc.Value, at int) sqlfunc.Value {
	op = extensionOperator(op, l, r)
	if op == "||" && !anyBad(l, r) {
		l = b.besideHstore(l, r.Type, at)
		r = b.besideHstore(r, l.Type, at)
	}
	return b.Call(op, at, l, r)
}

// besideHstore converts an operand v of || to an hstore if the other operand is one, and v is a parameter or a literal
// with key-value pairs. With any other literal, || concatenates texts.
func (b *Binder) besideHstore(v sqlfunc.Value, other sqlfunc.Type, at int) sqlfunc.Value {
	if other.Extension() == sqltype.Hstore && (sqlfunc.IsHstoreLiteral(v) || v.Inferred != nil) {
		b.Note(plan.PreferredOverload)
		return b.convert(v, other, sqlfunc.Implicit, at)
	}
	return v
}

// keyed applies sqlfunc.Locale.Keyed to each value.
func (b *Binder) keyed(values []sqlfunc.Value) []sqlfunc.Value {
	all := make([]sqlfunc.Value, len(values))
	for i, v := range values {
		all[i] = b.Locale.Keyed(v)
	}
	return all
}
