package sqlfunc

import (
	"slices"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

type jsonb = pgtext.JSON

var (
	jsonText = helper("json_text(jsonb) text?", fn1(func(j jsonb) (string, error) { return j.Text(), nullUnless(j != pgtext.JSONNull) }))
	asJSON   = helper("to_jsonb(any) jsonb", generically(func(t Type) kernel {
		return pure1(func(v value.Value) jsonb { return jsonOf(v, t) })
	}))
	jsonArray  = helper("jsonb_build_array(jsonb) jsonb", withNulls(func(args list) (jsonb, error) { return jsonOf(value.ListOf(args), JSONB.ArrayOf()), nil }))
	jsonObject = helper("jsonb_build_object(text,jsonb) jsonb!", withNulls(objectOfPairs))
)

func init() {
	define("->(jsonb,text) jsonb?", onSplitDocument((*splitDocument).member))
	define("->(jsonb,int4) jsonb?", onSplitDocument((*splitDocument).element))
	define("#>(jsonb,text[]) jsonb?", onSplitPath())
	for _, form := range [][2]string{{"->", "text"}, {"->", "int4"}, {"#>", "text[]"}} {
		rewrite(form[0]+">(jsonb,"+form[1]+") text", func(args []Value) (Value, error) { return unquoted(must(Call(form[0], args...))), nil })
	}
	variadics["jsonb_extract_path"] = func(args []Value) (Value, error) { return extractPath("#>", JSONB, args) }
	variadics["jsonb_extract_path_text"] = func(args []Value) (Value, error) { return extractPath("#>>", JSONB, args) }

	define("@>(jsonb,jsonb) bool", costly2(func(c scalar.Caller, a, b jsonb) (bool, error) {
		if a.Kind() == "array" && isJSONScalar(b) { // only at the top level
			b = "[" + b + "]"
		}
		return containsJSON(c, a, b), nil
	}))
	commuted("<@(jsonb,jsonb) bool", "@>")
	define("?(jsonb,text) bool", costly2(func(c scalar.Caller, j jsonb, name string) (bool, error) {
		return hasName(c, j, name), nil
	}))
	define("?|(jsonb,text[]) bool", costly2(func(c scalar.Caller, j jsonb, names list) (bool, error) {
		return slices.ContainsFunc(names, func(n value.Value) bool { return !n.IsNull() && hasName(c, j, n.Str()) }), nil
	}))
	define("?&(jsonb,text[]) bool", costly2(func(c scalar.Caller, j jsonb, names list) (bool, error) {
		return !slices.ContainsFunc(names, func(n value.Value) bool { return !n.IsNull() && !hasName(c, j, n.Str()) }), nil
	}))

	define("||(jsonb,jsonb) jsonb", pure2(func(a, b jsonb) jsonb {
		if a.Kind() == "object" && b.Kind() == "object" {
			return pgtext.JSONObject(append(members(a), members(b)...))
		}
		return pgtext.JSONArray(append(asElements(a), asElements(b)...))
	}))
	define("-(jsonb,text[]) jsonb!", costly2(withoutNames))
	define("-(jsonb,text) jsonb!", costly2(func(c scalar.Caller, j jsonb, name value.Value) (jsonb, error) {
		return withoutNames(c, j, list{name})
	}))
	define("-(jsonb,int4) jsonb!", fn2(func(j jsonb, i int64) (jsonb, error) {
		all := j.Elements()
		if i < 0 {
			i += int64(len(all))
		}
		if i >= 0 && i < int64(len(all)) {
			all = slices.Delete(all, int(i), int(i)+1)
		}
		return pgtext.JSONArray(all), expect(j, "array")
	}))

	define("jsonb_set(jsonb,text[],jsonb,bool) jsonb!", fnN(func(a list) (jsonb, error) {
		if isJSONScalar(document(a[0].Str())) {
			return "", pgerror.New(pgerror.InvalidParameterValue, "a path cannot be set in a scalar")
		}
		return setPath(jsonb(a[0].Str()), a[1].List(), document(a[2].Str()), a[3].Bool())
	}))
	alias("jsonb_set(jsonb,text[],jsonb) jsonb", "jsonb_set", Value{X: True(), Type: Bool})

	define("jsonb_typeof(jsonb) text", pure1(jsonb.Kind))
	define("jsonb_array_length(jsonb) int4!", fn1(func(j jsonb) (int64, error) { return int64(len(j.Elements())), expect(j, "array") }))
	define("jsonb_strip_nulls(jsonb) jsonb", pure1(stripNulls))

	variadics["to_jsonb"] = func(args []Value) (Value, error) {
		if len(args) != 1 || args[0].Type == Unknown {
			return Value{}, mistake(pgerror.DatatypeMismatch, "write a literal with its type, as in 'a'::text",
				"to_jsonb needs one argument of a known type")
		}
		return toJSON(args[0]), nil
	}
	variadics["jsonb_build_array"] = func(args []Value) (Value, error) {
		if len(args) == 0 {
			return Constant(JSONB, value.StringOf("[]")), nil
		}
		xs := make([]*scalar.Expr, len(args))
		for i, a := range args {
			xs[i] = toJSON(a).X
		}
		return Value{X: jsonArray.node(xs...), Type: JSONB}, nil
	}
	variadics["jsonb_build_object"] = buildObject
}

// document converts the stored text of a jsonb to valid JSON. Stored plans compute to_jsonb of a numeric as the
// number's text, which can be the bare word NaN. If that word is the whole text, it stands for the JSON string "NaN".
func document(s string) jsonb {
	if s == "NaN" {
		return `"NaN"`
	}
	return jsonb(s)
}

// ParsesJSONB reports whether a cast reads text as jsonb.
func ParsesJSONB(from, to Type) bool {
	return to.Kind == JSONB.Kind && (from == Unknown || from.IsString() || from.Elem().IsString() && to.Array)
}

// WithoutZero wraps the operand of a cast for which ParsesJSONB is true, so that it fails if the JSON contains the
// escape \u0000. The parser itself must accept that escape, because a jsonb from a source may contain it.
func WithoutZero(v Value, to Type) Value {
	v.X = withoutZero.typed(to.Plain().Encode(), v.Type, v.X)
	return v
}

var withoutZero = helper("without_zero(any) any!", generically(func(to Type) kernel {
	return fn1(func(v value.Value) (value.Value, error) { return v, checkNoZero(v, to) })
}))

// checkNoZero checks a text or an array of texts that is cast to jsonb or to an array of it.
func checkNoZero(v value.Value, to Type) (err error) {
	if !to.Array {
		return pgtext.CheckNoZero(v.Str())
	}
	if v.Kind() == value.String {
		if v, err = parseText(v.Str(), Text.ArrayOf()); err != nil {
			return err
		}
	}
	_, err = eachElement(v, func(e value.Value) (value.Value, error) { return e, checkNoZero(e, JSONB) })
	return err
}

func unquoted(v Value) Value { return Value{X: jsonText.node(v.X), Type: Text} }

func toJSON(v Value) Value {
	switch {
	case v.Type == JSONB:
		return v
	case v.Type.Kind == JSON.Kind:
		return toJSON(convert(v, Type{Kind: JSONB.Kind, Array: v.Type.Array}))
	case v.Type.Is(Numeric):
		return Value{X: v.scaledText(), Type: JSONB}
	}
	return Value{X: asJSON.typed(v.Type.Encode(), JSONB, v.X), Type: JSONB}
}

// memberName converts a value to the name of a member.
func memberName(v Value) (Value, error) {
	if v.Type.Array || v.Type.IsDocument() {
		return Value{}, mistake(pgerror.InvalidParameterValue, "cast it to text",
			"the name of a member cannot be %s", v.Type)
	}
	if v.Type.IsFloat() {
		return outputText(v), nil
	}
	return unquoted(toJSON(v)), nil
}

func buildObject(args []Value) (Value, error) {
	if len(args)%2 != 0 {
		return Value{}, mistake(pgerror.InvalidParameterValue, "", "jsonb_build_object needs names and values in turn")
	}
	if len(args) == 0 {
		return Constant(JSONB, value.StringOf("{}")), nil
	}
	var xs []*scalar.Expr
	for pair := range slices.Chunk(args, 2) {
		name, err := memberName(pair[0])
		if err != nil {
			return Value{}, err
		}
		xs = append(xs, name.X, toJSON(pair[1]).X)
	}
	return Value{X: jsonObject.node(xs...), Type: JSONB}, nil
}

func objectOfPairs(pairs list) (jsonb, error) {
	var all []pgtext.Member
	for pair := range slices.Chunk(pairs, 2) {
		if pair[0].IsNull() {
			return "", pgerror.New(pgerror.InvalidParameterValue, "the name of a member cannot be null")
		}
		all = append(all, pgtext.Member{Name: pair[0].Str(), Value: jsonOf(pair[1], JSONB)})
	}
	return pgtext.JSONObject(all), nil
}

func extractPath(op string, of Type, args []Value) (_ Value, err error) {
	if len(args) < 2 {
		return Value{}, mistake(pgerror.UndefinedFunction, "",
			"%s_extract_path needs a value and at least one step", of)
	}
	from, err := Cast(args[0], of, Implicit)
	if err != nil {
		return Value{}, err
	}
	steps := make([]Value, len(args)-1)
	for i := range steps {
		if steps[i], err = Cast(args[i+1], Text, Implicit); err != nil {
			return Value{}, err
		}
	}
	return Call(op, from, must(Array(steps...)))
}

func isJSONScalar(j jsonb) bool { return j[0] != '{' && j[0] != '[' }

func expect(j jsonb, kind string) error {
	if j.Kind() != kind {
		return pgerror.Errorf(pgerror.InvalidParameterValue, "the jsonb value is of type %s, not %s", j.Kind(), kind)
	}
	return nil
}

func members(j jsonb) (all []pgtext.Member) {
	for name, v := range j.Members() {
		all = append(all, pgtext.Member{Name: name, Value: v})
	}
	return all
}

// asElements returns the elements of an array. It treats any other value as an array with that one element.
func asElements(j jsonb) []jsonb {
	if j.Kind() == "array" {
		return j.Elements()
	}
	return []jsonb{j}
}

// elementOfJSON returns the element at index i, or errNull if there is none. A negative index counts from the end.
func elementOfJSON(all []jsonb, i int64) (jsonb, error) {
	if i < 0 {
		i += int64(len(all))
	}
	if i < 0 || i >= int64(len(all)) {
		return "", errNull
	}
	return all[i], nil
}

// setPath replaces the value at a path. If only the last step is missing and create is set, it adds the value. An array
// index that is out of range then adds it at the nearer end of the array.
func setPath(j jsonb, path list, v jsonb, create bool) (_ jsonb, err error) {
	switch {
	case len(path) == 0, !create && (j == "{}" || j == "[]"):
		return j, nil
	case path[0].IsNull():
		return "", pgerror.New(pgerror.NullValueNotAllowed, "a step of the path is null")
	case isJSONScalar(j):
		return j, nil
	}
	step, last := path[0].Str(), len(path) == 1
	if j.Kind() == "object" {
		old, found := j.Member(step)
		if !found && (!last || !create) {
			return j, nil
		}
		if !last {
			v, err = setPath(old, path[1:], v, create)
		}
		return pgtext.JSONObject(append(members(j), pgtext.Member{Name: step, Value: v})), err
	}
	all := j.Elements()
	i, err := pgtext.ParseInt(step, 32)
	if i < 0 {
		i += int64(len(all))
	}
	switch found := i >= 0 && i < int64(len(all)); {
	case err != nil:
	case found && last:
		all[i] = v
	case found:
		all[i], err = setPath(all[i], path[1:], v, create)
	case last && create:
		all = slices.Insert(all, int(min(max(i, 0), int64(len(all)))), v)
	}
	return pgtext.JSONArray(all), err
}

func containsJSON(c scalar.Caller, a, b jsonb) bool {
	c.Spend(len(a) + len(b))
	switch {
	case a.Kind() != b.Kind():
		return false
	case a.Kind() == "number":
		return parseScaled(string(a)).Equal(parseScaled(string(b)).Decimal)
	case isJSONScalar(a):
		return a == b
	}
	for name, want := range b.Members() {
		c.Spend(len(a))
		if have, ok := a.Member(name); !ok || !containsJSON(c, have, want) {
			return false
		}
	}
	all := a.Elements()
	return !slices.ContainsFunc(b.Elements(), func(want jsonb) bool {
		return !slices.ContainsFunc(all, func(have jsonb) bool { return containsJSON(c, have, want) })
	})
}

// hasName reports whether name is a key of the object j, a string in the array j, or the string j itself.
func hasName(c scalar.Caller, j jsonb, name string) bool {
	c.Spend(len(j))
	_, ok := j.Member(name)
	return ok || slices.Contains(asElements(j), pgtext.JSONString(name))
}

func withoutNames(c scalar.Caller, j jsonb, names list) (jsonb, error) {
	listed := func(name string) bool {
		c.Spend(len(names))
		return slices.ContainsFunc(names, equalTo(value.StringOf(name), Text))
	}
	if j.Kind() == "array" {
		return pgtext.JSONArray(slices.DeleteFunc(j.Elements(), func(e jsonb) bool { return e.Kind() == "string" && listed(e.Text()) })), nil
	}
	return pgtext.JSONObject(slices.DeleteFunc(members(j), func(m pgtext.Member) bool { return listed(m.Name) })), expect(j, "object")
}

func stripNulls(j jsonb) jsonb {
	switch j.Kind() {
	case "array":
		all := j.Elements()
		for i, e := range all {
			all[i] = stripNulls(e)
		}
		return pgtext.JSONArray(all)
	case "object":
		all := slices.DeleteFunc(members(j), func(m pgtext.Member) bool { return m.Value == pgtext.JSONNull })
		for i, m := range all {
			all[i].Value = stripNulls(m.Value)
		}
		return pgtext.JSONObject(all)
	}
	return j
}
