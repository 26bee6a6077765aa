package deliver

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strconv"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/state"
)

// A translator takes a key of one sink's state, and returns those under which another sink of the table may have the same
// row. The sinks may differ in the order and the types of their columns. The destination decides which of the rows match.
type translator func(key []byte) ([][]byte, error)

func keyTranslator(p *plan.Plan, from, to plan.SinkTraits) translator {
	if from.KeyedByRecord {
		return recordKeys
	}
	was := exchangeWith(p, from.SharedRows).OwnState().Schema.Key
	is := exchangeWith(p, to.SharedRows).OwnState().Schema.Key
	return func(key []byte) ([][]byte, error) { return columnKeys(key, was, is) }
}

// columnKeys translates a key that has the table's columns.
func columnKeys(key []byte, from, to []state.Column) ([][]byte, error) {
	parts := make([][]byte, len(to))
	for _, c := range from {
		v, rest, err := value.DecodeKey(key)
		i := slices.IndexFunc(to, func(o state.Column) bool { return o.Name == c.Name })
		if err != nil || i < 0 {
			return nil, err
		}
		parts[i] = key[:len(key)-len(rest)]
		if to[i].Type != c.Type {
			parts[i] = value.AppendKey(nil, asType(v, to[i].Type))
		}
		key = rest
	}
	return [][]byte{slices.Concat(parts...)}, nil
}

// asType converts v to the number or string of a column's type that has the same text. If there is none, it returns v.
func asType(v value.Value, columnType string) value.Value {
	text := string(value.AppendText(nil, v))
	switch columnType {
	case "string":
		return value.StringOf(text)
	case "int":
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return value.IntOf(n)
		}
	case "float":
		if n, err := strconv.ParseFloat(text, 64); err == nil {
			return value.FloatOf(n)
		}
	case "decimal":
		if n, err := decimal.Parse(text); err == nil {
			return value.DecimalOf(n)
		}
	}
	return v
}

// recordKeys is the translator for sinks with plan.SinkTraits.KeyedByRecord, whose keys contain a JSON object. Another
// sink may write a number as a string or the reverse, so it returns every combination of quoted and unquoted numbers.
func recordKeys(key []byte) (keys [][]byte, _ error) {
	topic, rest, err := value.DecodeKey(key)
	if err != nil {
		return nil, err
	}
	object, _, err := value.DecodeKey(rest)
	if err != nil {
		return nil, err
	}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal([]byte(object.Str()), &fields); err != nil {
		return nil, err
	}
	variants := []map[string]json.RawMessage{fields}
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		other := requoted(fields[name])
		if other == nil {
			continue
		}
		for _, variant := range variants {
			variant = maps.Clone(variant)
			variant[name] = other
			variants = append(variants, variant)
		}
	}
	for _, variant := range variants {
		text, err := json.Marshal(variant)
		if err != nil {
			return nil, err
		}
		keys = append(keys, value.AppendKey(value.AppendKey(nil, topic), value.StringOf(string(text))))
	}
	return keys, nil
}

// requoted adds quotes to a number in JSON, or removes them. It returns nil for any other value.
func requoted(field json.RawMessage) json.RawMessage {
	var number json.Number
	if json.Unmarshal(field, &number) != nil || number == "" {
		return nil
	}
	if bytes.HasPrefix(field, []byte{'"'}) {
		return json.RawMessage(number)
	}
	return json.RawMessage(`"` + number + `"`)
}
