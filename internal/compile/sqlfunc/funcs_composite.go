package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// A value of a composite type is opaque: it is its text, such as (1,"a b"). Only the binder knows its fields. A source
// other than PostgreSQL may have given any other text.

var (
	compositeOf = helper("composite(text) text", withNulls(func(texts list) (string, error) {
		fields := make([]*string, len(texts))
		for i, text := range texts {
			if !text.IsNull() {
				fields[i] = new(text.Str())
			}
		}
		return pgtext.FormatComposite(fields), nil
	}))
	compositeField = helper("composite_field(text,int4,int4) text?!", fn3(func(row string, i, n int64) (string, error) {
		fields, err := pgtext.ParseComposite(row)
		switch {
		case err != nil:
			return "", err
		case int64(len(fields)) != n:
			return "", pgerror.Errorf(pgerror.InvalidTextRepresentation,
				"the row %.60q has %d fields, and its type is declared with %d", row, len(fields), n)
		case fields[i] == nil:
			return "", errNull
		}
		return *fields[i], nil
	}))
	compositeNulls = helper("composite_nulls(text,bool) bool", pure2(func(row string, null bool) bool {
		fields, err := pgtext.ParseComposite(row)
		if err != nil {
			return !null
		}
		return !slices.ContainsFunc(fields, func(f *string) bool { return (f == nil) != null })
	}))
	isComposite = helper("is_composite(text) bool", pure1(func(row string) bool {
		_, err := pgtext.ParseComposite(row)
		return err == nil
	}))
)

// OutputText returns a value as PostgreSQL's output function writes it.
func (l Locale) OutputText(v Value) Value { return outputText(l.spelled("concat", []Value{v})[0]) }

// Composite returns a value of the composite type t.
func (l Locale) Composite(t Type, fields []Value) Value {
	texts := make([]*scalar.Expr, len(fields))
	for i, f := range fields {
		texts[i] = l.OutputText(f).X
	}
	return Value{X: compositeOf.node(texts...), Type: t}
}

// FieldText returns the text of field i of a composite value that has n fields.
func FieldText(row Value, i, n int) Value {
	return Value{X: compositeField.node(row.X, integer(i).X, integer(n).X), Type: Text}
}

// AllFields is IS NULL for a composite value, or IS NOT NULL if null is false.
func AllFields(row Value, null bool) Value {
	return Value{X: Coalesce(compositeNulls.node(row.X, Truth(null)), Truth(null)), Type: Bool}
}

// HasFields returns the condition that a composite value has the text of a row.
func HasFields(row Value) *scalar.Expr { return isComposite.node(row.X) }

// MapElements returns the array of what f returns for each element of an array. It is bad if the result of f is.
func MapElements(array Value, f func(element Value) Value) Value {
	t := array.Type.Elem()
	element := &scalar.Expr{Op: scalar.Element, Type: types.Type{Type: t.Column(), Nullable: true}}
	element.Text = "element"
	each := f(Value{X: element, Type: t})
	if each.Bad() {
		return each
	}
	all := node(scalar.Lambda, each.Type.ArrayOf().Column(), array.X.Text, array.X, each.X)
	all.Name = "map"
	all.N = 1
	all.Type.Nullable = array.X.Type.Nullable
	return Value{X: all, Type: each.Type.ArrayOf()}
}
