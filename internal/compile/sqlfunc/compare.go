package sqlfunc

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// comparisons has scalar's name for each of SQL's comparison operators.
var comparisons = map[string]string{"=": "==", "<>": "!=", "<": "<", "<=": "<=", ">": ">", ">=": ">="}

var mirrored = map[string]string{"<": ">", "<=": ">=", ">": "<", ">=": "<="}

// Mirrored returns what one of < <= > >= becomes when its operands are exchanged, and "" for any other operator.
func Mirrored(op string) string { return mirrored[op] }

// IsComparison reports whether op is one of = <> < <= > >=.
func IsComparison(op string) bool { return comparisons[op] != "" }

// Compare applies a comparison operator to two Keys of the same column type.
func Compare(op string, l, r *scalar.Expr) *scalar.Expr {
	return compareNode(comparisons[op], scalar.ThreeValued, l, r)
}

// NotDistinct is IS NOT DISTINCT FROM for two Keys. For any other operands of one column type, it compares their
// representations.
func NotDistinct(l, r *scalar.Expr) *scalar.Expr { return compareNode("==", scalar.NullIsValue, l, r) }

func compareNode(name string, meaning int, l, r *scalar.Expr) *scalar.Expr {
	if isConstant(l) && !isConstant(r) { // the kernels are faster with a constant on the right
		l, r = r, l
		name = cmp.Or(mirrored[name], name)
	}
	e := node(scalar.Compare, Bool.Column(), infix(l.Text, strings.Replace(name, "==", "=", 1), r.Text), l, r)
	e.Name, e.N = name, meaning
	return finish(e)
}

// CheckComparable fails for a type whose values cannot be compared, sorted or grouped.
func CheckComparable(t Type) error {
	switch {
	case t.Kind == JSON.Kind:
		return mistake(pgerror.UndefinedFunction, "cast it to jsonb or to text",
			"values of type %s cannot be compared, sorted or grouped", t)
	case t.Elem().IsOpaque():
		return mistake(pgerror.FeatureNotSupported, "cast it to text, which is compared byte by byte",
			"values of type %s are only carried as text, and cannot be compared, sorted or grouped", t)
	}
	return nil
}

// compareValues applies a comparison operator to the results of Comparable.
func compareValues(op string, l, r Value) *scalar.Expr {
	if (op == "=" || op == "<>") && l.Type == r.Type {
		return Compare(op, EqualityKey(l), EqualityKey(r))
	}
	return Compare(op, Key(l), Key(r))
}

// Comparable converts the operands of a comparison as PostgreSQL does. Their Keys then have the same column type.
func (l Locale) Comparable(op string, a, b Value) (_, _ Value, err error) {
	if a.Type.IsExtension() || b.Type.IsExtension() {
		return l.comparableExtensions(op, a, b)
	}
	t, conflict := CommonType(a.Type, b.Type)
	mixesArrays := a.Type.Array && b.Type.Array
	if l.Zone != "" && conflict < 0 && t.Kind == Timestamptz.Kind && !mixesArrays {
		if a, err = l.Cast(a, t, Implicit); err != nil {
			return a, b, err
		}
		if b, err = l.Cast(b, t, Implicit); err != nil {
			return a, b, err
		}
	}
	return Comparable(op, a, b)
}

// Comparable is Locale.Comparable in the zero Locale.
func Comparable(op string, l, r Value) (_, _ Value, err error) {
	a, b := l.Type, r.Type
	if err := cmp.Or(CheckComparable(a), CheckComparable(b)); err != nil {
		return l, r, err
	}
	t, conflict := CommonType(a, b)
	switch {
	case a.Is(Time) && b == Interval, a == Interval && b.Is(Time):
		return convert(l, Interval), convert(r, Interval), nil
	case conflict < 0 && (a.Is(Char) || b.Is(Char)):
		l, r = comparableWithChar(l, r)
		return l, r, nil
	case conflict >= 0 || a.Array && b.Array && !a.Is(b):
		return l, r, mistake(pgerror.UndefinedFunction, "cast one side, as in x::"+a.Plain().String(),
			"%s cannot compare %s with %s", op, a, b)
	case a != Unknown && b != Unknown && a.Column() == b.Column():
		return l, r, nil
	case a != Unknown && b != Unknown && t.IsFloat():
		t = Float8
	}
	widen := func(v Value) (Value, error) {
		if v.Type.IsFloat() {
			return v, nil
		}
		return Cast(v, t, Implicit)
	}
	if l, err = widen(l); err == nil {
		r, err = widen(r)
	}
	return l, r, err
}

// In reports whether x equals one of the constants, which have its column type. The result is null if x is null, or if
// it equals none and one of them is null.
func In(x Value, constants []Value) *scalar.Expr {
	keyFor := keyForIn(x.Type)
	key, null := keyFor(x), Truth(false)
	var list []value.Value
	for _, c := range constants {
		k := keyFor(c)
		if isNull(k) {
			null = Null(Bool).X
		} else {
			list = append(list, k.Value.Value)
		}
	}
	if len(list) < 2 || isHstore(x.Type) || x.Type.IsFloat() || x.Type.Array { // scalar's In would miss NaN and invalid keys
		var tests []*scalar.Expr
		for _, c := range constants {
			tests = append(tests, Compare("=", key, keyFor(c)))
		}
		return Or(tests...)
	}
	set := scalar.NewConstant(scalar.Source{}, x.Type.ArrayOf().Column(), value.ListOf(list))
	set.Type.Elem = key.Type.Kind
	return Or(inNode(x, key, set), null)
}

// InParameters is In for values that are known only when the query runs. x is not an array.
func InParameters(x Value, values []Value) (Value, error) {
	if x.Type.IsFloat() { // scalar's In would miss NaN
		array, err := Array(values...)
		if err != nil {
			return Value{}, err
		}
		return Locale{}.Quantified("=", false, x, array)
	}
	keyFor := keyForIn(x.Type)
	key, keys := keyFor(x), make([]*scalar.Expr, len(values))
	for i, v := range values {
		keys[i] = keyFor(v)
	}
	list := x.Type.ArrayOf().Column()
	list.Elem = key.Type.Kind
	return Value{X: inNode(x, key, arrayOf.call("", list, keys)), Type: Bool}, nil
}

// keyForIn returns the function for the keys by which In compares values of a type.
func keyForIn(t Type) func(Value) *scalar.Expr {
	if t.IsEnum() {
		return EqualityKey
	}
	return Key
}

func inNode(x Value, key, list *scalar.Expr) *scalar.Expr {
	e := node(scalar.In, Bool.Column(), x.X.Text+" in (…)", key, list)
	e.N = scalar.ThreeValued
	return finish(e)
}

// Quantified is x op ANY (array), or x op ALL (array).
func (l Locale) Quantified(op string, all bool, x, array Value) (Value, error) {
	element := Value{X: &scalar.Expr{Op: scalar.Element}, Type: array.Type.Elem(), Collation: array.Collation}
	element.X.Type, element.X.Text = types.Type{Type: element.Type.Column(), Nullable: true}, "element"
	test, err := l.Call(op, x, element)
	if err != nil {
		return Value{}, err
	}
	if test.Type != Bool {
		return Value{}, mistake(pgerror.WrongObjectType, "",
			"ANY and ALL need an operator that gives a boolean, and %s gives %s", op, test.Type)
	}
	negateIfAll := func(e *scalar.Expr) *scalar.Expr {
		if all {
			return Not(e)
		}
		return e
	}
	results := node(scalar.Lambda, Bool.ArrayOf().Column(), test.X.Text, array.X, negateIfAll(test.X))
	results.Name = "map"
	results.N = 1
	results.Type.Nullable = array.X.Type.Nullable
	if isConstant(x.X) && isConstant(array.X) { // as in PostgreSQL, the constant can then make other operands needless
		if folded, err := scalar.Evaluate(results); err == nil {
			results = folded
		}
	}
	// The second argument makes a row fail if x does, even if the array has no elements.
	fails := False()
	if CanFail(x.X) {
		fails = IsNull(x.X)
	}
	return Value{X: negateIfAll(anyTrue.node(results, fails)), Type: Bool}, nil
}

// Key returns an expression whose values are equal and ordered, by value.Compare and by their key encoding, as those of v
// are in SQL under the collation C. It is null where v is. A sort needs Locale.OrderKey.
func Key(v Value) *scalar.Expr {
	if v.order != "" && !v.Bad() {
		return v.keyInOrder()
	}
	if v.normal != nil && !v.Bad() {
		return Key(v.normalized())
	}
	if v.Bad() || v.Type.IsKey() {
		return v.X
	}
	if v.Type.Is(Char) {
		return unpadded.node(v.X)
	}
	return keyOf.typed(v.Type.Plain().Encode(), Bytea, v.X)
}

// EqualityKey is Key for where the order does not matter. Only the keys of values of one Type can be compared.
func EqualityKey(v Value) *scalar.Expr {
	if v.IsEqualityKey() {
		return v.X
	}
	return Key(v)
}

var (
	keyOf = helper("key(any) bytea", generically(func(t Type) kernel {
		return pure1(func(v value.Value) string { return string(appendKey(nil, v, t)) })
	}))
	greatestOf = helper("greatest(any) any?", extreme(1))
	leastOf    = helper("least(any) any?", extreme(-1))
	anyTrue    = helper("any(bool[],bool) bool?", fn1(func(all []value.Value) (bool, error) {
		found := slices.ContainsFunc(all, func(v value.Value) bool { return !v.IsNull() && v.Bool() })
		return found, nullUnless(found || !slices.ContainsFunc(all, value.Value.IsNull))
	}))
)

func extreme(sign int) kernel {
	return generically(func(t Type) kernel {
		return withNulls(func(all []value.Value) (best value.Value, _ error) {
			for _, v := range all {
				if !v.IsNull() && (best.IsNull() || compare(v, best, t) == sign) {
					best = v
				}
			}
			return best, nil
		})
	}).takingNulls()
}

// compare orders two values of a type. Null equals null.
func compare(a, b value.Value, t Type) int {
	if t.IsKey() || a.IsNull() || b.IsNull() {
		return value.Compare(a, b)
	}
	return bytes.Compare(appendKey(nil, a, t), appendKey(nil, b, t))
}

// appendKey appends bytes that sort as a value that is not null does. No key is a prefix of another.
func appendKey(dst []byte, v value.Value, t Type) []byte {
	switch {
	case t.Array:
		for _, e := range v.List() {
			if e.IsNull() {
				dst = append(dst, 2)
			} else {
				dst = appendKey(append(dst, 1), e, t.Elem())
			}
		}
		return append(dst, 0)
	case t == Interval:
		return append(dst, v.Str()[:spanLength]...)
	case t.Is(Char):
		return value.AppendKeyString(dst, unpad(v.Str()))
	case t.IsEnum():
		return value.AppendKeyInt(dst, int64(t.Position(v.Str())))
	case t == scaled:
		return value.AppendKeyDecimal(dst, parseScaled(v.Str()).Decimal)
	case t == JSONB:
		return appendDocumentKey(dst, v.Str(), value.AppendKeyString)
	}
	return value.AppendKey(dst, v)
}

// appendDocumentKey is appendKey for a jsonb. appendText appends the key of a text in it.
func appendDocumentKey(dst []byte, stored string, appendText func([]byte, string) []byte) []byte {
	if stored == "[]" { // at the top level, PostgreSQL sorts it before all scalars
		return append(dst, 0)
	}
	return appendJSONKey(dst, document(stored), appendText)
}

var jsonOrder = []string{"null", "string", "number", "boolean", "array", "object"}

// appendJSONKey orders by kind, then arrays and objects by their size, then by their parts in turn.
func appendJSONKey(dst []byte, j pgtext.JSON, appendText func([]byte, string) []byte) []byte {
	dst = append(dst, byte(1+slices.Index(jsonOrder, j.Kind())))
	switch j.Kind() {
	case "number":
		return value.AppendKeyDecimal(dst, parseScaled(string(j)).Decimal)
	case "array":
		elements := j.Elements()
		dst = value.AppendKeyInt(dst, int64(len(elements)))
		for _, e := range elements {
			dst = appendJSONKey(dst, e, appendText)
		}
		return dst
	case "object":
		all := members(j)
		dst = value.AppendKeyInt(dst, int64(len(all)))
		for _, m := range all {
			dst = appendJSONKey(appendText(dst, m.Name), m.Value, appendText)
		}
		return dst
	}
	return appendText(dst, j.Text())
}
