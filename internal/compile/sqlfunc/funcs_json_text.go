package sqlfunc

import (
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/format/pgtext"
)

// This file has the functions that read the type json. Their results are parts of its text, as they were written.

type rawJSON = pgtext.JSONText

var rawText = helper("json_text(json) text?!", fn1(func(j rawJSON) (string, error) {
	if j.Kind() == "null" {
		return "", errNull
	}
	return j.Text()
}))

func init() {
	define("->(json,text) json?!", fn2(rawMember))
	define("->(json,int4) json?", fn2(rawElement))
	define("#>(json,text[]) json?!", costly2(followRawPath))
	for _, form := range [][2]string{{"->", "text"}, {"->", "int4"}, {"#>", "text[]"}} {
		rewrite(form[0]+">(json,"+form[1]+") text", func(args []Value) (Value, error) { return rawUnquoted(op(form[0], args...)), nil })
	}
	variadics["json_extract_path"] = func(args []Value) (Value, error) { return extractPath("#>", JSON, args) }
	variadics["json_extract_path_text"] = func(args []Value) (Value, error) { return extractPath("#>>", JSON, args) }

	define("json_typeof(json) text", pure1(rawJSON.Kind))
	define("json_array_length(json) int4!", fn1(func(j rawJSON) (int64, error) {
		return int64(len(j.Parts())), expectRaw(j, "array")
	}))
	define("json_strip_nulls(json) json!", costly(func(c *scalar.Caller) kernel {
		return fn1(func(j rawJSON) (rawJSON, error) { return stripRawNulls(*c, j) })
	}))
}

func init() {
	addSet(helper("json_object_keys(json) text[]!", fn1(func(j rawJSON) (list, error) {
		return eachRawMember(j, func(name, _ rawJSON) (string, error) { return name.Text() })
	})))
	for suffix, convert := range map[string]func(Value) Value{ // order: each name is defined by itself
		"": func(v Value) Value { return v }, "_text": rawUnquoted,
	} {
		s := addSet(helper("json_array_elements"+suffix+"(json) json[]!", fn1(func(j rawJSON) (all list, _ error) {
			for _, e := range j.Parts() {
				all = append(all, value.StringOf(string(e)))
			}
			return all, expectRaw(j, "array")
		})))
		s.names, s.columns = []string{"value"}, func(e Value) []Value { return []Value{convert(e)} }

		s = addSet(helper("json_each"+suffix+"(json) json[]!", fn1(func(j rawJSON) (list, error) {
			return eachRawMember(j, func(name, v rawJSON) (string, error) { return string("[" + name + "," + v + "]"), nil })
		})))
		s.names, s.columns = []string{"key", "value"}, func(pair Value) []Value {
			return []Value{op("->>", pair, integer(0)), convert(op("->", pair, integer(1)))}
		}
	}
}

func rawUnquoted(v Value) Value { return Value{X: rawText.node(v.X), Type: Text} }

func expectRaw(j rawJSON, kind string) error {
	if j.Kind() != kind {
		return pgerror.Errorf(pgerror.InvalidParameterValue, "the json value is of type %s, not %s", j.Kind(), kind)
	}
	return nil
}

// eachRawMember returns a string for each member of an object.
func eachRawMember(j rawJSON, f func(name, v rawJSON) (string, error)) (all list, _ error) {
	if err := expectRaw(j, "object"); err != nil {
		return nil, err
	}
	for pair := range slices.Chunk(j.Parts(), 2) {
		s, err := f(pair[0], pair[1])
		if err != nil {
			return nil, err
		}
		all = append(all, value.StringOf(s))
	}
	return all, nil
}

// rawMember returns the last member that has a name.
func rawMember(j rawJSON, name string) (rawJSON, error) {
	if j.Kind() != "object" {
		return "", errNull
	}
	parts := j.Parts()
	for i := len(parts) - 2; i >= 0; i -= 2 {
		if have, err := parts[i].Text(); have == name || err != nil {
			return parts[i+1], err
		}
	}
	return "", errNull
}

// rawElement counts from 0, or from the end if i is negative.
func rawElement(j rawJSON, i int64) (rawJSON, error) {
	all := j.Parts()
	if i < 0 {
		i += int64(len(all))
	}
	if j.Kind() != "array" || i < 0 || i >= int64(len(all)) {
		return "", errNull
	}
	return all[i], nil
}

func followRawPath(c scalar.Caller, j rawJSON, path list) (_ rawJSON, err error) {
	for _, step := range path {
		c.Spend(len(j))
		if step.IsNull() {
			return "", errNull
		}
		if i, invalid := strconv.ParseInt(strings.TrimLeft(step.Str(), pgtext.Spaces), 10, 32); invalid == nil && j.Kind() == "array" {
			j, err = rawElement(j, i)
		} else {
			j, err = rawMember(j, step.Str())
		}
		if err != nil {
			return "", err
		}
	}
	if isJSONScalar(jsonb(j.Trimmed())) { // without any step, PostgreSQL keeps the spaces before it
		return rawJSON(strings.TrimRight(string(j), pgtext.Spaces)), nil
	}
	return j.Trimmed(), nil
}

// stripRawNulls also removes all spaces, and escapes the strings in the usual way.
func stripRawNulls(c scalar.Caller, j rawJSON) (rawJSON, error) {
	c.Spend(len(j))
	kind := j.Kind()
	if kind == "string" {
		text, err := j.Text()
		return rawJSON(pgtext.JSONString(text)), err
	}
	var parts []string
	for _, part := range j.Parts() {
		stripped, err := stripRawNulls(c, part)
		if err != nil {
			return "", err
		}
		parts = append(parts, string(stripped))
	}
	switch kind {
	case "array":
		return rawJSON("[" + strings.Join(parts, ",") + "]"), nil
	case "object":
		var kept []string
		for pair := range slices.Chunk(parts, 2) {
			if pair[1] != string(pgtext.JSONNull) {
				kept = append(kept, pair[0]+":"+pair[1])
			}
		}
		return rawJSON("{" + strings.Join(kept, ",") + "}"), nil
	}
	return j.Trimmed(), nil
}
