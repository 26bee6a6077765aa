package query

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
)

// This file converts text to the values of a stored type.

// parseTime reads an infinite time, or one in any of the layouts.
func parseTime(text string, layouts ...string) (value.Value, error) {
	for _, infinite := range []value.Instant{value.Infinity, value.NegativeInfinity} {
		if text == infinite.Value().String() {
			return infinite.Value(), nil
		}
	}
	for _, layout := range layouts {
		if t, err := value.ParseTime(layout, text); err == nil {
			return value.FromTime(t)
		}
	}
	return value.Value{}, fmt.Errorf("%q is not a time like 2006-01-02T15:04:05Z", text)
}

func parseAs(typ, text string) (value.Value, error) {
	if typ != "string" && text == "null" {
		return value.NullValue(), nil
	}
	switch typ {
	case "string":
		return value.StringOf(text), nil
	case "int":
		v, err := FromJSON(typ, json.RawMessage(text))
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is not an integer", text)
		}
		return v, nil
	case "float":
		f, err := strconv.ParseFloat(text, 64)
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is not a number", text)
		}
		return value.FloatOf(f), nil
	case "decimal":
		if text == "NaN" {
			return value.DecimalOf(decimal.NaN()), nil
		}
		d, err := decimal.Parse(text)
		if err != nil {
			return value.Value{}, err
		}
		return value.DecimalOf(d), nil
	case "bool":
		v, err := strconv.ParseBool(text)
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is neither true nor false", text)
		}
		return value.BoolOf(v), nil
	case "timestamp":
		return parseTime(text, time.RFC3339)
	case "bytes":
		v, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is not base64", text)
		}
		return value.BytesOf(v), nil
	}
	return value.Value{}, fmt.Errorf("a %s can't be looked up by text", typ)
}

// parseAny returns all values, of any type, that a table or JSON displays as the given text. A text that is a quoted
// JSON string matches only that string.
func parseAny(text string) []value.Value {
	raw := json.RawMessage(text)
	if json.Valid(raw) {
		raw = bytes.TrimSpace(raw)
		if raw[0] == '"' {
			if v, err := FromJSON("string", raw); err == nil {
				return []value.Value{v}
			}
		}
	}
	all := []value.Value{value.StringOf(text)}
	if text == "true" || text == "false" {
		all = append(all, value.BoolOf(text == "true"))
	}
	for _, typ := range []string{"int", "float", "decimal", "timestamp", "bytes"} {
		if v, err := parseAs(typ, text); err == nil {
			all = append(all, v, value.Canonical(v))
		}
	}
	if len(raw) > 0 && json.Valid(raw) {
		switch raw[0] {
		case '[':
			if v, err := FromJSON("list", raw); err == nil {
				all = append(all, v, value.Canonical(v))
			}
			all = append(all, value.JSONOf(text))
		case '{':
			if v, err := FromJSON("any", raw); err == nil {
				all = append(all, v, value.Canonical(v))
			}
			all = append(all, value.JSONOf(text))
		}
	}
	return all
}

// parseLists returns the lists whose JSON is the given text. JSON does not say which type the elements have.
func parseLists(text string) (all []value.Value) {
	var elements []json.RawMessage
	if json.Unmarshal([]byte(text), &elements) != nil {
		return nil
	}
	for _, typ := range []string{"any", "float", "decimal", "timestamp", "bytes"} {
		var list []value.Value
		for _, element := range elements {
			if v, err := FromJSON(typ, element); err == nil {
				list = append(list, v)
			}
		}
		if len(list) == len(elements) {
			all = append(all, value.ListOf(list), value.Canonical(value.ListOf(list)))
		}
	}
	return all
}
