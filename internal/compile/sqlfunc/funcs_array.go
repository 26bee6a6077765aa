package sqlfunc

import (
	"bytes"
	"math"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

type list = []value.Value

var (
	arrayOf   = helper("array(any) any[]", withNulls(func(args list) (list, error) { return args, nil }))
	elementAt = helper("element(any[],int4) any?", rows(func(args []*vec.Column, r int32) (value.Value, error) {
		array, i := args[0].List[r], args[1].Int[r]
		if i < 1 || i > int64(array.Len) {
			return value.Value{}, nil
		}
		return args[0].Elems.Value(int(array.Start) + int(i) - 1), nil
	}))
	sliceOf = helper("slice(any[],int4,int4) any[]", fn3(func(a list, from, to int64) (list, error) {
		from, to = max(from, 1), min(to, int64(len(a)))
		if from > to {
			return nil, nil
		}
		return a[from-1 : to], nil
	}))
)

func init() {
	define("cardinality(any[]) int4", pure1(func(a list) int64 { return int64(len(a)) }))
	define("array_length(any[],int4) int4?", fn2(func(a list, dimension int64) (int64, error) {
		return int64(len(a)), nullUnless(dimension == 1 && len(a) > 0)
	}))
	alias("array_upper(any[],int4) int4", "array_length")
	define("array_lower(any[],int4) int4?", fn2(func(a list, dimension int64) (int64, error) {
		return 1, nullUnless(dimension == 1 && len(a) > 0)
	}))

	define("array_cat(any[],any[]) any[]?", withNulls(func(a list) (list, error) {
		return slices.Concat(elements(a[0]), elements(a[1])), nullUnless(!a[0].IsNull() || !a[1].IsNull())
	}))
	define("array_append(any[],any) any[]", withNulls(func(a list) (list, error) { return slices.Concat(elements(a[0]), a[1:]), nil }))
	define("array_prepend(any,any[]) any[]", withNulls(func(a list) (list, error) { return slices.Concat(a[:1], elements(a[1])), nil }))
	alias("||(any[],any[]) any[]", "array_cat")
	alias("||(any[],any) any[]", "array_append")
	alias("||(any,any[]) any[]", "array_prepend")

	define("array_position(any[],any) int4?", generically(func(t Type) kernel {
		return withNulls(func(a list) (int64, error) {
			i := slices.IndexFunc(elements(a[0]), equalTo(a[1], t))
			return int64(i + 1), nullUnless(i >= 0)
		})
	}).takingNulls())
	define("array_remove(any[],any) any[]?", generically(func(t Type) kernel {
		return withNulls(func(a list) (list, error) {
			return slices.DeleteFunc(slices.Clone(elements(a[0])), equalTo(a[1], t)), nullUnless(!a[0].IsNull())
		})
	}).takingNulls())
	define("@>(any[],any[]) bool", generically(func(t Type) kernel {
		return pure2(func(a, b list) bool { return countCommon(a, b, t) == len(b) })
	}))
	commuted("<@(any[],any[]) bool", "@>")
	define("&&(any[],any[]) bool", generically(func(t Type) kernel {
		return pure2(func(a, b list) bool { return countCommon(a, b, t) > 0 })
	}))

	define("array_to_string(any[],text,text) text?", generically(func(t Type) kernel {
		return withNulls(func(a list) (string, error) { return arrayToString(a[0], a[1], a[2], t) })
	}).takingNulls())
	alias("array_to_string(any[],text) text", "array_to_string", Null(Text))
	define("string_to_array(text,text,text) text[]?", withNulls(func(a list) (list, error) { return stringToArray(a[0], a[1], a[2]) }))
	alias("string_to_array(text,text) text[]", "string_to_array", Null(Text))
}

// Array returns an array of values that have the same type but for modifiers.
func Array(all ...Value) (Value, error) {
	t := Align(all...)[0].Type
	if t.Array {
		return Value{}, pgtext.ErrDimensions
	}
	return Value{X: arrayOf.typed("", t.ArrayOf(), exprs(all)...), Type: t.ArrayOf()}, nil
}

// Subscript is v[index], for an array, a jsonb or an hstore.
func Subscript(v, index Value) (Value, error) {
	if isHstore(v.Type) {
		key, err := Cast(index, Text, Assignment)
		if err != nil {
			return Value{}, err
		}
		return Call("->", v, key)
	}
	if v.Type == JSONB {
		if !index.Type.Is(Text) && index.Type != Unknown && index.Type != Int2 && index.Type != Int4 {
			return Value{}, mistake(pgerror.DatatypeMismatch, "cast it to text or integer",
				"a subscript of jsonb cannot be %s", index.Type)
		}
		return Call("jsonb_extract_path", v, unlessNull(v, must(Cast(index, Text, Explicit))))
	}
	if v.Type.IsVector() {
		var err error
		if index, err = Call("+", index, integer(1)); err != nil {
			return Value{}, err
		}
	}
	return subscripted(elementAt, v.Type.Elem(), v, index)
}

// Slice is v[from:to]. A bound that was left out is a bad Value.
func Slice(v, from, to Value) (Value, error) {
	if v.Type.IsVector() {
		return Value{}, mistake(pgerror.FeatureNotSupported, "use unnest",
			"a slice of %s is not supported", v.Type.Name())
	}
	if from.Bad() {
		from = integer(1)
	}
	if to.Bad() {
		to = integer(math.MaxInt32)
	}
	return subscripted(sliceOf, v.Type, v, from, to)
}

func subscripted(f *function, result Type, v Value, indexes ...Value) (Value, error) {
	if !v.Type.Array {
		return Value{}, mistake(pgerror.DatatypeMismatch, "",
			"%s is %s, which takes no such subscript", v.X.Subject(), v.Type)
	}
	xs := []*scalar.Expr{v.X}
	for _, i := range indexes {
		i, err := Cast(i, Int4, Assignment)
		if err != nil {
			return Value{}, err
		}
		xs = append(xs, unlessNull(v, i).X)
	}
	return Value{X: f.typed("", result, xs...), Type: result}, nil
}

// unlessNull keeps a subscript from failing where its container is null. PostgreSQL does not evaluate it there.
func unlessNull(container, index Value) Value {
	if CanFail(index.X) {
		return index.where(NotNull(container.X))
	}
	return index
}

// elements returns the elements of an array, or nil for null.
func elements(v value.Value) list {
	if v.IsNull() {
		return nil
	}
	return v.List()
}

func equalTo(v value.Value, t Type) func(value.Value) bool {
	if t.IsKey() || v.IsNull() {
		return func(e value.Value) bool { return value.Compare(e, v) == 0 }
	}
	key := appendKey(nil, v, t) // once, because v may be far larger than the elements
	return func(e value.Value) bool { return !e.IsNull() && bytes.Equal(appendKey(nil, e, t), key) }
}

// countCommon counts the elements of b that are in a. Null is in no array.
func countCommon(a, b list, t Type) (n int) {
	has := map[string]bool{}
	for _, e := range a {
		if !e.IsNull() {
			has[string(appendKey(nil, e, t))] = true
		}
	}
	for _, e := range b {
		if !e.IsNull() && has[string(appendKey(nil, e, t))] {
			n++
		}
	}
	return n
}

func arrayToString(array, separator, null value.Value, t Type) (string, error) {
	if array.IsNull() || separator.IsNull() {
		return "", errNull
	}
	var parts []string
	size := 0
	for _, e := range array.List() {
		if !e.IsNull() {
			parts = append(parts, textOf(e, t))
		} else if !null.IsNull() {
			parts = append(parts, null.Str())
			size += len(null.Str())
		}
	}
	if err := affordable(int64(size)); err != nil {
		return "", err
	}
	return join(parts, separator.Str())
}

// stringToArray splits into characters if the separator is null, and not at all if it is empty.
func stringToArray(s, separator, null value.Value) (all list, err error) {
	if s.IsNull() || s.Str() == "" {
		return nil, nullUnless(!s.IsNull())
	}
	parts := slices.Values([]string{s.Str()})
	if separator.IsNull() {
		parts = strings.SplitSeq(s.Str(), "")
	} else if separator.Str() != "" {
		parts = strings.SplitSeq(s.Str(), separator.Str())
	}
	for part := range parts {
		all = append(all, value.StringOf(part))
		if !null.IsNull() && part == null.Str() {
			all[len(all)-1] = value.NullValue()
		}
		if err := affordable(int64(len(all)) * value.Size); err != nil {
			return nil, err
		}
	}
	return all, nil
}
