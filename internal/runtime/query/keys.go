package query

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// Prefixes encodes leading key columns, given as text, and returns the matching key prefixes in key order. The word
// null means a null, except in a string column. In a column of type any, a text matches every value that is displayed
// as that text, and each such value gets its own prefix. No result is a prefix of another.
func Prefixes(s state.Schema, keys []string) ([][]byte, error) {
	if len(keys) > len(s.Key) {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
			phrase.Errorf("%d key values for %s, whose key has %d columns", len(keys), phrase.State(s.Name), len(s.Key)), "")
	}
	all := [][]byte{nil}
	for i, text := range keys {
		values, err := parse(s.Key[i].Type, text)
		if err != nil {
			return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query",
				phrase.Errorf("key column %s of %s: %w", s.Key[i].Name, phrase.State(s.Name), err), "")
		}
		longer := make([][]byte, 0, len(all)*len(values))
		for _, p := range all {
			for _, v := range values {
				longer = append(longer, value.AppendKey(slices.Clip(p), v))
			}
		}
		all = longer
	}
	slices.SortFunc(all, bytes.Compare)
	return slices.CompactFunc(all, bytes.Equal), nil
}

// parse returns the values that a text can mean in a column of the given type.
func parse(typ, text string) ([]value.Value, error) {
	if typ == "any" {
		return shownAs(text), nil
	}
	v, err := parseAs(typ, text)
	return []value.Value{v}, err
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
		for _, infinite := range []value.Instant{value.Infinity, value.NegativeInfinity} {
			if text == infinite.Value().String() {
				return infinite.Value(), nil
			}
		}
		t, err := value.ParseTime(time.RFC3339Nano, text)
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is not a time like 2006-01-02T15:04:05Z", text)
		}
		return value.FromTime(t)
	case "bytes":
		v, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return value.Value{}, fmt.Errorf("%q is not base64", text)
		}
		return value.BytesOf(v), nil
	}
	return value.Value{}, fmt.Errorf("a %s can't be looked up by text", typ)
}

// shownAs returns all values, of any type, that a table or JSON displays as the given text. A text that is a quoted
// JSON string matches only that string.
func shownAs(text string) []value.Value {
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
