// Package types is the list of value types that all languages share, with the rules for combining them.
package types

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/state"
)

// Type is the type of a column or of an expression.
type Type struct {
	vec.Type
	Nullable bool
}

// The nullable types.
var (
	Any     = Of(vec.Any)
	Bool    = Of(vec.Bool)
	Int     = Of(vec.Int)
	Float   = Of(vec.Float)
	Decimal = Of(vec.Decimal)
	String  = Of(vec.String)
	Bytes   = Of(vec.Bytes)
	Time    = Of(vec.Time)
)

// scalars are the kinds that a user can declare besides Any, in the order of the reference.
var scalars = []vec.Kind{vec.String, vec.Int, vec.Float, vec.Bool, vec.Decimal, vec.Time, vec.Bytes}

// Of returns the nullable type of a kind.
func Of(k vec.Kind) Type { return Type{vec.Type{Kind: k}, true} }

// NotNull returns t without nulls.
func (t Type) NotNull() Type {
	t.Nullable = false
	return t
}

// Describe writes the type for plans, with "?" if it is nullable.
func (t Type) Describe() string {
	if t.Nullable {
		return t.String() + "?"
	}
	return t.String()
}

// ScalarNames lists the names of the scalar types.
func ScalarNames() (all []string) {
	for _, k := range scalars {
		all = append(all, k.String())
	}
	return all
}

// Named returns the scalar kind or the kind Any with the given name; vec.Null if there is none.
func Named(name string) vec.Kind {
	for _, k := range append(slices.Clip(scalars), vec.Any) {
		if k.String() == name {
			return k
		}
	}
	return vec.Null
}

// Article writes a type with its article, for messages about expressions.
func Article(t vec.Type) string {
	switch t.Kind {
	case vec.Null:
		return "nil"
	case vec.Any:
		return "a value of unknown type"
	default:
		return t.Article()
	}
}

// IsNumber reports whether values of the kind are numbers.
func IsNumber(k vec.Kind) bool { return k == vec.Int || k == vec.Float || k == vec.Decimal }

// Widens reports whether a value of kind from is converted implicitly where kind to is needed.
func Widens(from, to vec.Kind) bool {
	return from == vec.Int && (to == vec.Float || to == vec.Decimal)
}

// Common returns the type that holds the values of two operands. An int is widened, nil fits any type, and Any makes
// the result Any. ok is false if there is no such type.
func Common(a, b vec.Type) (t vec.Type, ok bool) {
	lists := a.Kind == vec.List && b.Kind == vec.List
	switch {
	case a == b, b.Kind == vec.Null:
		return a, true
	case a.Kind == vec.Null:
		return b, true
	case a.Kind == vec.Any || b.Kind == vec.Any:
		return Any.Type, true
	case Widens(a.Kind, b.Kind), lists && a.Elem == vec.Null:
		return b, true
	case Widens(b.Kind, a.Kind), lists && b.Elem == vec.Null:
		return a, true
	}
	return vec.Type{}, false
}

// Merged returns the kind of a field that has kind a in one stream and kind b in another. Unlike Common it never
// widens, because merged streams keep their values.
func Merged(a, b vec.Kind) (k vec.Kind, ok bool) {
	switch {
	case a == b:
		return a, true
	case a == vec.Any || b == vec.Any:
		return vec.Any, true
	}
	return 0, false
}

// Field is a name with a type.
type Field struct {
	Name string
	Type Type
}

// Merge widens the field so that it also holds values of type t, which it has in another stream. It returns false, and
// changes nothing, if the two types conflict.
func (f *Field) Merge(t Type) bool {
	k, ok := Merged(f.Type.Kind, t.Kind)
	if ok && k != f.Type.Kind {
		f.Type = Any
	}
	return ok
}

// Index returns the position of the field with the given name, or -1.
func Index(fields []Field, name string) int {
	return slices.IndexFunc(fields, func(f Field) bool { return f.Name == name })
}

// StateColumns describes fields as the columns of a state or of a query's answer.
func StateColumns(fields []Field) (all []state.Column) {
	for _, f := range fields {
		all = append(all, state.Column{Name: f.Name, Type: f.Type.Kind.String()})
	}
	return all
}
