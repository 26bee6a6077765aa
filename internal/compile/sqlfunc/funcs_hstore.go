package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// The text of an hstore is not validated on input, so every function that reads one can fail.

type hstore = pgtext.Hstore

var hstoreOrder = helper("hstore_order(any) bytea!", normalizing(hstoreKey))

var parsesAsHstore = helper("is_hstore(text) bool", pure1(func(text string) bool {
	_, err := pgtext.ParseHstore(text)
	return err == nil
}))

// HasPairs returns the condition that the text of an hstore is valid.
func HasPairs(h Value) *scalar.Expr { return parsesAsHstore.node(h.X) }

func init() {
	// add defines a function, and other names for it.
	add := func(signature string, k kernel, aliases ...string) {
		signature = extended(signature + "!")
		name := define(signature, k).name
		for _, other := range aliases {
			alias(other+strings.TrimPrefix(signature, name), name)
		}
	}
	add("->($hstore,text) text?", onHstoreWith(valueOfKey))
	add("->($hstore,text[]) text[]", onHstoreWith(func(h hstore, keys list) (values list) {
		for _, key := range keys {
			values = append(values, valueOfKey(h, key))
		}
		return values
	}))
	add("?($hstore,text) bool", onHstoreWith(hstoreHas), "exist")
	add("defined($hstore,text) bool", onHstoreWith(func(h hstore, key value.Value) bool { return !valueOfKey(h, key).IsNull() }))
	add("?|($hstore,text[]) bool", onHstoreWith(func(h hstore, keys list) bool { return len(sliceOfHstore(h, keys)) > 0 }))
	add("?&($hstore,text[]) bool", onHstoreWith(func(h hstore, keys list) bool {
		return !slices.ContainsFunc(keys, func(key value.Value) bool { return !key.IsNull() && !hstoreHas(h, key) })
	}))
	add("@>($hstore,$hstore) bool", onHstores(func(a, b hstore) bool { return len(withoutPairs(b, a)) == 0 }))
	commuted(extended("<@($hstore,$hstore) bool"), "@>")

	add("||($hstore,$hstore) $hstore", onHstores(func(a, b hstore) string { return pgtext.NewHstore(slices.Concat(b, a)).String() }))
	add("-($hstore,$hstore) $hstore", onHstores(func(a, b hstore) string { return withoutPairs(a, b).String() }), "delete")
	add("-($hstore,text[]) $hstore", onHstoreWith(hstoreWithout), "delete")
	add("-($hstore,text) $hstore", onHstoreWith(func(h hstore, key value.Value) string { return hstoreWithout(h, list{key}) }), "delete")
	add("slice($hstore,text[]) $hstore", onHstoreWith(func(h hstore, keys list) string { return sliceOfHstore(h, keys).String() }))

	add("akeys($hstore) text[]", eachPair(func(key, _ value.Value) list { return list{key} }))
	add("avals($hstore) text[]", eachPair(func(_, v value.Value) list { return list{v} }))
	add("hstore_to_array($hstore) text[]", eachPair(func(key, v value.Value) list { return list{key, v} }), "%%")
	add("hstore_to_json($hstore) json", fn1(hstoreJSON))
	add("hstore_to_jsonb($hstore) jsonb", fn1(hstoreJSON))

	add("hstore(text,text) $hstore?", withNulls(func(pair list) (string, error) {
		if pair[0].IsNull() {
			return "", errNull
		}
		return hstoreOfPairs(pair)
	}))
	add("hstore(text[]) $hstore", fn1(hstoreOfPairs))
	add("hstore(text[],text[]) $hstore?", withNulls(hstoreOfArrays))
	canonical := fn1(func(s string) (string, error) {
		h, err := pgtext.ParseHstore(s)
		return h.String(), err
	})
	add("hstore(text) $hstore", canonical)
	add("hstore($hstore) $hstore", canonical)
}

func init() {
	setOf(extended("skeys($hstore) text[]"), func(l Locale, args []Value) (Value, error) { return l.Call("akeys", args...) })
	setOf(extended("svals($hstore) text[]"), func(l Locale, args []Value) (Value, error) { return l.Call("avals", args...) })
	each := addSet(helper(extended("each($hstore) jsonb[]!"), eachPair(func(key, v value.Value) list {
		return list{value.StringOf(string(pgtext.JSONArray([]jsonb{jsonOf(key, Text), jsonOf(v, Text)})))}
	})))
	each.names = []string{"key", "value"}
	each.columns = func(pair Value) []Value { return []Value{op("->>", pair, integer(0)), op("->>", pair, integer(1))} }
}

// onHstoreWith is the kernel of a function of an hstore and another argument.
func onHstoreWith[B, R any](f func(hstore, B) R) kernel {
	return fn2(func(text string, b B) (R, error) {
		h, err := pgtext.ParseHstore(text)
		return f(h, b), err
	})
}

// onHstores is the kernel of a function of two hstores.
func onHstores[R any](f func(a, b hstore) R) kernel {
	return fn2(func(left, right string) (result R, _ error) {
		a, err := pgtext.ParseHstore(left)
		if err != nil {
			return result, err
		}
		b, err := pgtext.ParseHstore(right)
		return f(a, b), err
	})
}

// eachPair is the kernel that lists the elements that f returns for each pair of an hstore.
func eachPair(f func(key, v value.Value) list) kernel {
	return fn1(func(text string) (all list, _ error) {
		h, err := pgtext.ParseHstore(text)
		for _, p := range h {
			all = append(all, f(value.StringOf(p.Key), valueOfPair(p))...)
		}
		return all, err
	})
}

func valueOfPair(p pgtext.Pair) value.Value {
	if p.Null {
		return value.NullValue()
	}
	return value.StringOf(p.Value)
}

func findPair(h hstore, key value.Value) (_ pgtext.Pair, found bool) {
	if key.IsNull() {
		return pgtext.Pair{Null: true}, false
	}
	return h.Find(key.Str())
}

func valueOfKey(h hstore, key value.Value) value.Value {
	p, _ := findPair(h, key)
	return valueOfPair(p)
}

func hstoreHas(h hstore, key value.Value) bool {
	_, found := findPair(h, key)
	return found
}

func sliceOfHstore(h hstore, keys list) hstore {
	var pairs []pgtext.Pair
	for _, key := range keys {
		if p, found := findPair(h, key); found {
			pairs = append(pairs, p)
		}
	}
	return pgtext.NewHstore(pairs)
}

// withoutPairs removes from h the pairs that others has too.
func withoutPairs(h, others hstore) hstore {
	return slices.DeleteFunc(h, func(p pgtext.Pair) bool {
		other, found := others.Find(p.Key)
		return found && other == p
	})
}

func hstoreWithout(h hstore, keys list) string {
	return withoutPairs(h, sliceOfHstore(h, keys)).String()
}

func hstoreJSON(text string) (jsonb, error) {
	h, err := pgtext.ParseHstore(text)
	all := make([]pgtext.Member, len(h))
	for i, p := range h {
		all[i] = pgtext.Member{Name: p.Key, Value: jsonOf(valueOfPair(p), Text)}
	}
	return pgtext.JSONObject(all), err
}

// hstoreOfPairs takes keys and values in turn.
func hstoreOfPairs(texts list) (string, error) {
	if len(texts)%2 != 0 {
		return "", pgerror.New(pgerror.ArraySubscriptError, "the array must have keys and values in turn")
	}
	var pairs []pgtext.Pair
	for pair := range slices.Chunk(texts, 2) {
		switch {
		case pair[0].IsNull():
			return "", pgerror.New(pgerror.NullValueNotAllowed, "the key of an hstore cannot be null")
		case pair[1].IsNull():
			pairs = append(pairs, pgtext.Pair{Key: pair[0].Str(), Null: true})
		default:
			pairs = append(pairs, pgtext.Pair{Key: pair[0].Str(), Value: pair[1].Str()})
		}
	}
	return pgtext.NewHstore(pairs).String(), nil
}

// hstoreOfArrays takes an array of keys and one of values. If the second is null, so are all values.
func hstoreOfArrays(args list) (string, error) {
	keys, values := elements(args[0]), elements(args[1])
	switch {
	case args[0].IsNull():
		return "", errNull
	case args[1].IsNull():
		values = make(list, len(keys))
	case len(keys) != len(values):
		return "", pgerror.New(pgerror.ArraySubscriptError, "there must be as many keys as values")
	}
	var texts list
	for i, key := range keys {
		texts = append(texts, key, values[i])
	}
	return hstoreOfPairs(texts)
}

// hstoreKey sorts as PostgreSQL does: by the concatenated keys and values, then by their number and their lengths.
func hstoreKey(text string) (value.Value, error) {
	h, err := pgtext.ParseHstore(text)
	var content strings.Builder
	shape := value.AppendKeyInt(nil, int64(len(h)))
	for _, p := range h {
		content.WriteString(p.Key)
		content.WriteString(p.Value)
		shape = value.AppendKeyInt(shape, int64(len(p.Key)))
		shape = value.AppendKeyInt(shape, int64(len(p.Value)))
		shape = value.AppendKey(shape, value.BoolOf(p.Null))
	}
	return value.BytesOf(append(value.AppendKeyString(nil, content.String()), shape...)), err
}

// IsHstoreLiteral reports whether a value is a literal without a type that is a whole hstore, with at least one pair.
func IsHstoreLiteral(v Value) bool {
	text, ok := v.known()
	if !ok || v.Type != Unknown || strings.HasSuffix(strings.TrimSpace(text.Str()), ",") {
		return false
	}
	h, err := pgtext.ParseHstore(text.Str())
	return err == nil && len(h) > 0
}
