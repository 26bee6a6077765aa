package sqlfunc

import (
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// Value is an expression with its SQL type.
type Value struct {
	X    *scalar.Expr
	Type Type
	// Text is nil, except for a numeric of Varying scale. Then it is the same number as text, with the trailing zeros
	// that it has in PostgreSQL. These decide the scale of a quotient, and show in a cast to text. Without Text, such a
	// number has no trailing zeros.
	Text *scalar.Expr
	// Inferred is set for a parameter whose type is still Unknown. Cast stores there the first type that it is given.
	Inferred *Type
	// Collated says that the query names a collation for the value, so that a database would order it by code point too.
	Collated bool
	// Collation decides its order, in a Locale that has one.
	Collation Collation

	// normal, if set, converts the value to what it is compared by: see Locale.Keyed.
	normal *function
	// language is the parameter of normal, if that needs one.
	language string
	// order, if set, is the linguistic collation that its Key follows: see Locale.collated.
	order string
}

// Bad reports whether the value stands for a mistake. The zero Value does.
func (v Value) Bad() bool { return v.X == nil }

// Mistake is the error for a call or a cast that is not valid, or not supported.
type Mistake struct{ Msg, Hint string }

func (m *Mistake) Error() string { return m.Msg }

func mistake(code pgerror.Code, hint, format string, args ...any) error {
	return pgerror.Wrap(code, &Mistake{Msg: fmt.Sprintf(format, args...), Hint: hint})
}

// Column returns a reference to a column that has the representation of t.
func Column(id scalar.ColumnID, name string, t Type, nullable bool) Value {
	return Value{X: scalar.NewColumn(scalar.Source{Text: name}, id, types.Type{Type: t.Column(), Nullable: nullable}), Type: t}
}

// Null returns the null of a type.
func Null(t Type) Value { return Constant(t, value.NullValue()) }

// Constant returns a constant that has the representation of t.
func Constant(t Type, v value.Value) Value {
	text := "NULL"
	if !v.IsNull() {
		text = scalar.Cut(string(appendText(nil, v, t)))
		if !t.IsNumber() {
			text = "'" + text + "'"
		}
	}
	return Value{X: scalar.NewConstant(scalar.Source{Text: text}, t.Column(), v), Type: t}
}

// Number returns a numeric constant.
func Number(n pgtext.Numeric) Value { return Constant(numericOf(n.Scale), value.DecimalOf(n.Decimal)) }

func integer(n int) Value    { return Constant(Int4, value.IntOf(int64(n))) }
func literal(s string) Value { return Constant(Text, value.StringOf(s)) }

func numericOf(scale int) Type { return Type{Kind: Numeric.Kind, Scale: scale} }

func isConstant(e *scalar.Expr) bool { return e.Op == scalar.Constant }
func isNull(e *scalar.Expr) bool     { return isConstant(e) && e.Value.IsNull() }

// known returns the value of a constant that is not null.
func (v Value) known() (value.Value, bool) { return v.X.Value.Value, isConstant(v.X) && !isNull(v.X) }

// scaledText returns a numeric as text, with its trailing zeros.
func (v Value) scaledText() *scalar.Expr {
	if v.Text != nil {
		return v.Text
	}
	return withScale.node(v.X, integer(v.Type.Scale).X)
}

// AssumesScale reports whether an expression takes a numeric of Varying scale to have no trailing zeros.
func AssumesScale(e *scalar.Expr) bool {
	return e.Func == withScale.scalar && isConstant(e.Args[1]) && !isNull(e.Args[1]) && e.Args[1].Value.Int() == Varying
}

// varying returns the numeric x, whose scale is that of text.
func varying(x, text *scalar.Expr) Value {
	if isConstant(text) && isConstant(x) && !isNull(text) {
		return Value{X: x, Type: numericOf(scaleOfText(text.Value.Str()))}
	}
	return Value{X: x, Type: Numeric, Text: text}
}

func scaleOfText(s string) int {
	_, fraction, _ := strings.Cut(s, ".")
	return len(fraction)
}

func exprs(all []Value) []*scalar.Expr {
	xs := make([]*scalar.Expr, len(all))
	for i, v := range all {
		xs[i] = v.X
	}
	return xs
}

// Types returns the type of each value.
func Types(all []Value) []Type {
	ts := make([]Type, len(all))
	for i, v := range all {
		ts[i] = v.Type
	}
	return ts
}

// Align gives values that differ only in modifiers the same Type. Either all of them get a Text, or none.
func Align(all ...Value) []Value {
	t := all[0].Type
	first := true
	needsText := false
	for _, v := range all {
		needsText = needsText || v.Text != nil
		switch {
		case isNull(v.X):
		case first:
			t, first = v.Type, false
		case v.Type.Kind == Numeric.Kind && v.Type.Scale == t.Scale && v.Type != t:
			t.Precision = 0
		case v.Type != t:
			t, needsText = t.Plain(), t.Is(Numeric)
		}
	}
	all = slices.Clone(all)
	for i, v := range all {
		all[i].Type = t
		if needsText {
			all[i].Text = v.scaledText()
		}
	}
	return all
}

// choose applies an operation whose result is one of its operands. It is given their type and their expressions.
func choose(operands []Value, pick func(Type, []*scalar.Expr) *scalar.Expr) Value {
	operands = Align(operands...)
	v := Value{X: pick(operands[0].Type, exprs(operands)), Type: operands[0].Type, Collation: CollationOf(operands...)}
	if operands[0].Text == nil {
		return v
	}
	texts := make([]*scalar.Expr, len(operands))
	for i, o := range operands {
		texts[i] = o.Text
	}
	return varying(v.X, pick(scaled, texts))
}

// Case returns the result of the first condition that is true. There is one more result than there are conditions, and
// all have the same type but for modifiers.
func Case(conditions []*scalar.Expr, results []Value) Value {
	return choose(results, func(_ Type, xs []*scalar.Expr) *scalar.Expr {
		e := xs[len(conditions)]
		for i, c := range slices.Backward(conditions) {
			e = If(c, xs[i], e)
		}
		return e
	})
}

// FirstNotNull is COALESCE, for values of the same type but for modifiers.
func FirstNotNull(all ...Value) Value {
	return choose(all, func(_ Type, xs []*scalar.Expr) *scalar.Expr {
		e := xs[len(xs)-1]
		for _, x := range slices.Backward(xs[:len(xs)-1]) {
			e = Coalesce(x, e)
		}
		return e
	})
}

// Extreme is GREATEST or LEAST, for values of the same type but for modifiers.
func Extreme(greatest bool, all ...Value) Value {
	if all[0].normal != nil {
		return keyedExtreme(greatest, all)
	}
	f := leastOf
	if greatest {
		f = greatestOf
	}
	return choose(all, func(t Type, xs []*scalar.Expr) *scalar.Expr { return f.typed(t.Plain().Encode(), t, xs...) })
}

// where returns v in the rows where a condition is true, and null in the others.
func (v Value) where(condition *scalar.Expr) Value {
	return Case([]*scalar.Expr{condition}, []Value{v, Null(v.Type)})
}
