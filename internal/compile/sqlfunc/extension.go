package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
)

// This file has what citext and hstore share. Both are stored as the text that their source has given, and that text
// identifies a row and breaks ties. Their own equality and order apply to a value that Locale.Keyed has returned.

// extended spells out the names citext and hstore in a signature.
var extended = strings.NewReplacer("$citext", sqltype.Citext.Encode(), "$hstore", sqltype.Hstore.Encode()).Replace

func isCitext(t Type) bool { return t.Extension() == sqltype.Citext }
func isHstore(t Type) bool { return t.Extension() == sqltype.Hstore }

func (f *function) isOfExtension() bool { return slices.ContainsFunc(f.params, Type.IsExtension) }

func overloadsOf(name string) []*function {
	switch {
	case IsAggregate(name):
		return aggregates[name].overloads
	case IsSetReturning(name):
		return setFunctions[name].overloads
	}
	return byName[name]
}

// InExtension reports whether citext or hstore has a function of a name. It is then also in that extension's schema.
func InExtension(name string) bool {
	return slices.ContainsFunc(overloadsOf(name), (*function).isOfExtension)
}

// OnlyInExtension reports whether InExtension is true, and PostgreSQL itself has no function of that name.
func OnlyInExtension(name string) bool {
	return InExtension(name) && !slices.ContainsFunc(overloadsOf(name), func(f *function) bool {
		return !f.isOfExtension() && !f.result.IsExtension()
	})
}

// offered returns the overloads among which a call chooses. Those that an extension adds to a built-in name count only
// if an argument has one of its types, so they make no other call ambiguous.
func offered(name string, overloads []*function, args []Type) []*function {
	if slices.ContainsFunc(args, Type.IsExtension) || !InExtension(name) || OnlyInExtension(name) {
		return overloads
	}
	return slices.DeleteFunc(slices.Clone(overloads), (*function).isOfExtension)
}

// Keyed prepares a value that a query compares, sorts or groups by. It changes only the Key of a citext or an hstore.
func (l Locale) Keyed(v Value) Value {
	switch t := v.Type.Elem(); {
	case isHstore(t):
		v.normal = hstoreOrder
	case isCitext(t) && l.Unicode:
		v.normal = unicodeFolded
		if tag, ok := l.icuLanguage(); ok {
			v.normal = icuFolded
			v.language = tag
		}
	case isCitext(t):
		v.normal = folded
	}
	return v
}

// Ordered is Keyed, but fails for a type whose values cannot be compared.
func (l Locale) Ordered(v Value) (Value, error) {
	if v.Type.IsExtension() {
		return l.Keyed(v), nil
	}
	return v, CheckComparable(v.Type)
}

// IsEqualityKey reports whether values are equal where their representations are.
func (v Value) IsEqualityKey() bool { return v.normal == nil && v.Type.IsEqualityKey() }

// normalized returns a value of a built-in type that is equal and ordered as a result of Keyed is.
func (v Value) normalized() Value {
	t := v.normal.result
	t.Array = v.Type.Array
	return Value{X: v.normal.typed(v.language, t, v.X), Type: t}
}

// Comparand returns a value that needs no Keyed, and is equal and ordered as v is.
func (v Value) Comparand() Value {
	if v.normal == nil {
		return v
	}
	plain := v.normalized()
	v.X = plain.X
	v.Type = plain.Type
	v.normal = nil
	v.language = ""
	return v
}

// normalizing is the kernel of a Value.normal. It also takes arrays.
func normalizing(f func(string) (value.Value, error)) kernel {
	return fn1(func(v value.Value) (value.Value, error) {
		return valueOrElements(v, func(e value.Value) (value.Value, error) { return f(e.Str()) })
	})
}

// comparableExtensions is Comparable for operands of which at least one has the type of an extension.
func (l Locale) comparableExtensions(op string, a, b Value) (_, _ Value, err error) {
	t, conflict := CommonType(a.Type, b.Type)
	if conflict >= 0 || isHstore(t) && Mirrored(op) != "" || t.Array && !t.IsExtension() {
		return a, b, mistake(pgerror.UndefinedFunction, "cast both sides to text",
			"%s cannot compare %s with %s", op, a.Type, b.Type)
	}
	if t.IsString() {
		t = Text
	}
	if a, err = l.Cast(a, t, Implicit); err != nil {
		return a, b, err
	}
	b, err = l.Cast(b, t, Implicit)
	return l.Keyed(a), l.Keyed(b), err
}

// keyedExtreme is Extreme for results of Keyed. Of equal values, it returns the first.
func keyedExtreme(greatest bool, all []Value) Value {
	var entries []*scalar.Expr
	for i, v := range all {
		entry := packEntry([]SortKey{{Value: v, Descending: greatest}, {Value: integer(i)}}, v.X)
		entries = append(entries, If(NotNull(v.X), entry, Null(Bytea).X))
	}
	first := leastOf.typed(Bytea.Encode(), Bytea, entries...)
	return Value{X: unpackOne.typed("", all[0].Type, first), Type: all[0].Type}
}

// convertExtension is convert for the casts that citext and hstore add. It returns a bad Value for any other.
func convertExtension(v Value, to Type) Value {
	switch from := v.Type; {
	case from.Is(to):
	case isHstore(from) && to.IsDocument():
		return op("hstore_to_"+to.Name(), v)
	case from.Is(Text.ArrayOf()) && isHstore(to):
		return Value{X: op("hstore", v).X, Type: to}
	case isCitext(from) && !to.IsString() && !isCitext(to):
		return convert(Value{X: v.X, Type: Text}, to)
	case isCitext(to) && !from.IsString():
		return Value{X: convert(v, Text).X, Type: to}
	case from.Array && isCitext(from.Elem()) && to.Array: // stored plans have this form
		return Value{X: anyCast.typed(from.Encode()+" "+to.Encode(), to, v.X), Type: to}
	}
	return Value{}
}
