package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file tells which parts of a bound expression depend on the declared types of columns, so that two versions of a
// query can be compared across a wider type.

// Declaration is what a table declares of a column.
type Declaration struct {
	Type    Type
	NotNull bool
}

// DeclarationOf recognizes a result of Input, with or without the check of NOT NULL. It returns the decoded column, or
// 0 for any other expression.
func DeclarationOf(e *scalar.Expr) (decoded scalar.ColumnID, d Declaration) {
	if e.Op == scalar.Coalesce && e.Args[1].Func == failure.scalar {
		d.NotNull = true
		e = e.Args[0]
	}
	d.Type = sqltype.OfColumn(e.Type.Type)
	if slices.Contains([]*function{fitNumeric, narrowInt, inputTime, inputText, inputAny}, byFunc[e.Func]) {
		d.Type = sqltype.MustDecode(e.Name)
		e = e.Args[0]
	}
	return e.Column, d
}

// KeepsValues reports whether all input that a column of type was has taken would have the same value and order in one
// of type is. A numeric with another scale, for example, would have been rounded differently.
func KeepsValues(was, is Type) bool {
	switch {
	case was == is:
		return true
	case was.Array || is.Array:
		return was.Array && is.Array && KeepsValues(was.Elem(), is.Elem())
	case was.IsEnum():
		isNew := func(label string) bool { return was.Position(label) < 0 }
		return is == Text || is.IsEnum() && slices.Equal(slices.DeleteFunc(slices.Clone(is.Labels()), isNew), was.Labels())
	case was.IsInt():
		return (is.IsInt() || is.Is(Numeric)) && is.Holds(was)
	case was.Is(Numeric):
		return is.Is(Numeric) && is.Scale == was.Scale && is.Holds(was)
	}
	return was.Is(Text) && is.Is(Text) && is.Holds(was)
}

// ExactOperation names a call whose result does not depend on the widths of its operands, unless it overflows. It returns
// "" for any other expression.
func ExactOperation(e *scalar.Expr) string {
	f := byFunc[e.Func]
	if f == nil || slices.ContainsFunc(f.params, func(t Type) bool { return !t.IsInt() && t != Numeric }) {
		return ""
	}
	switch f.name {
	case "+", "-", "*", "%", "abs", "&", "|", "#", "~":
		return f.name
	case "/":
		if f.result.IsInt() {
			return f.name
		}
	}
	return ""
}

// IsIntegerText reports whether an expression casts an integer to text.
func IsIntegerText(e *scalar.Expr) bool {
	toText := func(from Type) bool { return e.Name == from.Encode()+" "+Text.Encode() }
	return e.Func == safeCast.scalar && slices.ContainsFunc(intTypes, toText)
}

// KeyedType returns the type of which an expression computes the Key.
func KeyedType(e *scalar.Expr) (_ Type, ok bool) {
	if e.Func != keyOf.scalar {
		return Type{}, false
	}
	return sqltype.MustDecode(e.Name), true
}

// ReorderExtreme returns the stored minimum or maximum of an enum, with the position that its label has in t.
func ReorderExtreme(entry value.Value, t Type) (value.Value, error) {
	label, err := entryValue(entry)
	if err != nil {
		return entry, err
	}
	key := appendSortKey(nil, value.BytesOf(appendKey(nil, label, t)), false, false)
	return value.BytesOf(aggfunc.NewEntry(key, label)), nil
}

// IsAuxiliary reports whether a Part only notes the scales of a sum's terms, or counts those that are not finite.
func IsAuxiliary(fn *aggfunc.Func, args []*scalar.Expr) bool {
	if fn != aggfunc.Max && fn != aggfunc.CountIf {
		return false
	}
	for e := range args[0].Nodes() {
		if e.Func == scaleOf.scalar || e.Func == notFinite.scalar {
			return true
		}
	}
	return false
}
