package sqlfunc

import (
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has the functions and aggregates that build values of the type json. Each has PostgreSQL's own spacing.

// layout is the punctuation of an array or, if it has a colon, of an object.
type layout struct{ open, comma, colon, end string }

// layouts has the name under which a plan refers to each layout.
var layouts = map[string]layout{
	"array":        {"[", ",", "", "]"},
	"pretty":       {"[", ",\n ", "", "]"},
	"spaced":       {"[", ", ", "", "]"},
	"lines":        {"[", ", \n ", "", "]"},
	"row":          {"{", ",", ":", "}"},
	"pretty row":   {"{", ",\n ", ":", "}"},
	"object":       {"{", ", ", " : ", "}"},
	"member":       {"", "", " : ", ""},
	"wide members": {"{ ", ", ", "", " }"},
}

var (
	asRawJSON = helper("to_json(any) json", generically(func(t Type) kernel {
		return pure1(func(v value.Value) string { return rawJSONOf(v, t) })
	}))
	// layOutArguments takes values of the type json. In an object, each follows its name.
	layOutArguments = helper("json_of(json) json!", perCall(func(call *scalar.Expr) kernel {
		return withNulls(layouts[call.Name].write)
	}).takingNulls())
	layOutElements = helper("json_of(json[]) json!", perCall(func(call *scalar.Expr) kernel { return fn1(layouts[call.Name].write) }))
)

func init() {
	variadics["to_json"] = func(args []Value) (Value, error) {
		if len(args) != 1 || args[0].Type == Unknown {
			return Value{}, mistake(pgerror.DatatypeMismatch, "write a literal with its type, as in 'a'::text",
				"to_json needs one argument of a known type")
		}
		return toRawJSON(args[0]), nil
	}
	variadics["array_to_json"] = arrayToJSON
	variadics["row_to_json"] = func([]Value) (Value, error) { // a call with a row is bound by RowJSON
		return Value{}, mistake(pgerror.UndefinedFunction, "use to_json for any other value",
			"row_to_json needs the name of a table, or ROW(…)")
	}
	variadics["json_build_array"] = func(args []Value) (Value, error) {
		var xs []*scalar.Expr
		for _, a := range args {
			xs = append(xs, toRawJSON(a).X)
		}
		return layOut("spaced", xs), nil
	}
	variadics["json_build_object"] = func(args []Value) (Value, error) { return buildRawObject("object", args) }

	define("json_object(text[]) json!", fn1(objectOfTexts))
	define("json_object(text[],text[]) json!", fn2(func(names, values list) (string, error) {
		if len(names) != len(values) {
			return "", pgerror.New(pgerror.ArraySubscriptError, "there must be as many names as values")
		}
		var pairs list
		for i, name := range names {
			pairs = append(pairs, name, values[i])
		}
		return objectOfTexts(pairs)
	}))
	for _, params := range []string{"(text[])", "(text[],text[])"} {
		rewrite("jsonb_object"+params+" jsonb", func(args []Value) (Value, error) { return convert(op("json_object", args...), JSONB), nil })
	}

	aggregate("json_agg", func(a *aggregation) (Value, error) {
		if len(a.Args) != 1 {
			return Value{}, mistake(pgerror.UndefinedFunction, "", "json_agg takes one argument")
		}
		name := "spaced"
		if a.OfRows || a.Args[0].Type.Array {
			name = "lines"
		}
		return Value{X: layOutElements.typed(name, JSON, a.sorted(toRawJSON(a.Args[0])).X), Type: JSON}, nil
	})
	aggregate("json_object_agg", func(a *aggregation) (Value, error) {
		if len(a.Args) != 2 {
			return Value{}, mistake(pgerror.UndefinedFunction, "", "json_object_agg takes a name and a value")
		}
		member, err := buildRawObject("member", a.Args)
		if err != nil {
			return Value{}, err
		}
		return Value{X: layOutElements.typed("wide members", JSON, a.sorted(member).X), Type: JSON}, nil
	})
}

// write joins the elements of an array, or the names and values of an object.
func (l layout) write(parts list) (string, error) {
	var out strings.Builder
	out.WriteString(l.open)
	for i, part := range parts {
		isName := l.colon != "" && i%2 == 0
		switch {
		case l.colon != "" && !isName:
			out.WriteString(l.colon)
		case i > 0 && part.IsNull() && l == layouts["lines"]:
			out.WriteString(", ")
		case i > 0:
			out.WriteString(l.comma)
		}
		switch {
		case isName && part.IsNull():
			return "", pgerror.New(pgerror.InvalidParameterValue, "the name of a member cannot be null")
		case isName:
			out.WriteString(string(pgtext.JSONString(part.Str())))
		default:
			out.WriteString(rawJSONOf(part, JSON))
		}
	}
	out.WriteString(l.end)
	return out.String(), nil
}

func layOut(name string, xs []*scalar.Expr) Value {
	if len(xs) == 0 {
		return Constant(JSON, value.StringOf(layouts[name].open+layouts[name].end))
	}
	return Value{X: layOutArguments.typed(name, JSON, xs...), Type: JSON}
}

// rawJSONOf is to_json. It converts null to JSON's null.
func rawJSONOf(v value.Value, t Type) string {
	switch {
	case v.IsNull():
		return string(pgtext.JSONNull)
	case t.Array:
		elements := make([]string, len(v.List()))
		for i, e := range v.List() {
			elements[i] = rawJSONOf(e, t.Elem())
		}
		return "[" + strings.Join(elements, ",") + "]"
	case t == JSON, t.IsFloat() && !isNotFinite(v.Float()):
		return textOf(v, t)
	}
	return string(jsonOf(v, t))
}

func toRawJSON(v Value) Value {
	switch {
	case v.Type == JSON:
		return v
	case v.Type.Is(Numeric):
		v = toJSON(v) // which keeps its scale
	}
	return Value{X: asRawJSON.typed(v.Type.Encode(), JSON, v.X), Type: JSON}
}

var elementsAsRawJSON = helper("each_to_json(any[]) json[]", generically(func(t Type) kernel {
	return fn1(func(v value.Value) (value.Value, error) {
		return eachElement(v, func(e value.Value) (value.Value, error) { return value.StringOf(rawJSONOf(e, t)), nil })
	})
}))

func arrayToJSON(args []Value) (Value, error) {
	if len(args) == 0 || len(args) > 2 || !args[0].Type.Array {
		return Value{}, mistake(pgerror.UndefinedFunction, "",
			"array_to_json takes an array, and optionally whether to break lines")
	}
	if len(args) == 1 {
		return toRawJSON(args[0]), nil
	}
	elements := elementsAsRawJSON.typed(args[0].Type.Elem().Encode(), JSON.ArrayOf(), args[0].X)
	return Pretty(args[1], Value{X: layOutElements.typed("pretty", JSON, elements), Type: JSON}, toRawJSON(args[0]))
}

// Pretty returns one of two forms of JSON, by the last argument of array_to_json or row_to_json.
func Pretty(choice, withBreaks, without Value) (Value, error) {
	choice, err := Cast(choice, Bool, Implicit)
	if err != nil {
		return Value{}, err
	}
	return Value{X: eitherForm.node(choice.X, withBreaks.X, without.X), Type: JSON}, nil
}

// eitherForm returns its second argument if the first is true, and otherwise its third. Unlike a CASE, it returns null
// if the first argument is null, and an error in the JSON arguments fails the row even then.
var eitherForm = helper("either(bool,json,json) json", fn3(func(first bool, a, b rawJSON) (rawJSON, error) {
	if first {
		return a, nil
	}
	return b, nil
}))

func buildRawObject(layout string, args []Value) (Value, error) {
	if len(args)%2 != 0 {
		return Value{}, mistake(pgerror.InvalidParameterValue, "", "json_build_object needs names and values in turn")
	}
	var xs []*scalar.Expr
	for pair := range slices.Chunk(args, 2) {
		name, err := memberName(pair[0])
		if err != nil {
			return Value{}, err
		}
		xs = append(xs, name.X, toRawJSON(pair[1]).X)
	}
	return layOut(layout, xs), nil
}

func objectOfTexts(pairs list) (string, error) {
	if len(pairs)%2 != 0 {
		return "", pgerror.New(pgerror.ArraySubscriptError, "the array must have names and values in turn")
	}
	pairs = slices.Clone(pairs)
	for i := 1; i < len(pairs); i += 2 {
		pairs[i] = value.StringOf(rawJSONOf(pairs[i], Text))
	}
	object, err := layouts["object"].write(pairs)
	return object, pgerror.Wrap(pgerror.NullValueNotAllowed, err) // for a null name
}

// RowJSON returns a row as a json or a jsonb, whichever its columns have been converted to. breaks puts each member of
// a json on a line of its own.
func RowJSON(t Type, names []string, columns []Value, breaks bool) Value {
	var args []Value
	for i, name := range names {
		args = append(args, literal(name), columns[i])
	}
	switch {
	case t == JSONB:
		return must(buildObject(args))
	case breaks:
		return must(buildRawObject("pretty row", args))
	}
	return must(buildRawObject("row", args))
}
