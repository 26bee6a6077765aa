package query

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"strings"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/state"
)

// Encoder encodes the column values that a query shows into stored rows of a state. It is the inverse of Decode.
type Encoder struct {
	schema state.Schema
	zero   []byte // the cells of a value without records
	shown  []aggcell.Shown
	wanted map[string]bool
}

// NewEncoder returns the encoder for a state, or an error if the state's rows cannot be rebuilt from their columns. For
// a state of aggregates, zero must return the cells of a group without records.
func NewEncoder(s state.Schema, zero func() []byte) (*Encoder, error) {
	e := &Encoder{schema: s, wanted: map[string]bool{}}
	switch {
	case s.Kind == "opaque":
		return nil, phrase.Errorf("%s holds values in a custom encoding", phrase.State(s.Name))
	case s.Window != nil || len(s.Key) > 1 && s.Key[0].Name == "window_start" && s.Key[1].Name == "window_end":
		return nil, phrase.Errorf("%s has windows: its rows do not show which have closed and been emitted", phrase.State(s.Name))
	case s.Kind == "aggregate":
		e.zero = zero()
		if err := aggcell.Restatable(e.zero, s.Values); err != nil {
			return nil, phrase.Errorf("%s: %w", phrase.State(s.Name), err)
		}
		e.shown = make([]aggcell.Shown, len(s.Values))
	}
	for _, c := range Columns(s) {
		e.wanted[c.Name] = true
	}
	return e, nil
}

// Values returns the columns that are not part of the key.
func (e *Encoder) Values() []state.Column { return e.schema.Values }

// Row encodes a row from the JSON values of its columns. fields must have every column of the state, and nothing else.
func (e *Encoder) Row(fields map[string]json.RawMessage) (key, val []byte, err error) {
	for name := range fields { // order: it is enough to report any one unknown column
		if !e.wanted[name] {
			return nil, nil, phrase.Errorf("%s has no column %q", phrase.State(e.schema.Name), name)
		}
	}
	for _, c := range e.schema.Key {
		v, err := e.field(fields, c)
		if err != nil {
			return nil, nil, err
		}
		if c.Type == "any" {
			v = value.Canonical(v)
		}
		key = value.AppendKey(key, v)
	}
	if e.schema.Kind == "rows" {
		for _, c := range e.schema.Values {
			v, err := e.field(fields, c)
			if err != nil {
				return nil, nil, err
			}
			val = value.AppendBinary(val, v)
		}
		return key, val, nil
	}
	for i, c := range e.schema.Values {
		if e.shown[i], err = e.aggregate(fields, c); err != nil {
			return nil, nil, err
		}
	}
	val, err = aggcell.Restate(nil, e.zero, e.schema.Values, e.shown)
	return key, val, err
}

func (e *Encoder) field(fields map[string]json.RawMessage, c state.Column) (value.Value, error) {
	raw, ok := fields[c.Name]
	if !ok {
		return value.Value{}, fmt.Errorf("column %s is missing", c.Name)
	}
	v, err := FromJSON(c.Type, raw)
	if err != nil {
		return v, fmt.Errorf("column %s: %w", c.Name, err)
	}
	return v, nil
}

func (e *Encoder) aggregate(fields map[string]json.RawMessage, c state.Column) (aggcell.Shown, error) {
	if c.Agg == "avg" {
		var parts struct {
			Sum   json.RawMessage `json:"sum"`
			Count *int64          `json:"count"`
		}
		if json.Unmarshal(fields[c.Name], &parts) == nil && parts.Sum != nil && parts.Count != nil {
			v, err := FromJSON("any", parts.Sum)
			if err == nil && v.Kind() == value.String { // decimals are strings
				v, err = FromJSON("decimal", parts.Sum)
			}
			if err != nil {
				return aggcell.Shown{}, fmt.Errorf("column %s: %w", c.Name, err)
			}
			return aggcell.Shown{Parts: &aggcell.Parts{Sum: v, Count: *parts.Count}}, nil
		}
		c.Type = "any"
	}
	v, err := e.field(fields, c)
	return aggcell.Shown{Value: v}, err
}

// FromJSON parses a value of the given column type from JSON, in the format that queries return. It also accepts
// equivalent forms, such as a decimal as a string or a number, or a float without a fraction.
func FromJSON(typ string, raw json.RawMessage) (value.Value, error) {
	raw = bytes.TrimSpace(raw)
	if string(raw) == "null" {
		return value.NullValue(), nil
	}
	wrong := func() (value.Value, error) {
		const most = 60
		text := string(raw)
		if len(text) > most {
			text = text[:most] + "…"
		}
		article := "a"
		if typ == "int" {
			article = "an"
		}
		return value.Value{}, fmt.Errorf("%s is not %s %s", text, article, typ)
	}
	var text string
	quoted := json.Unmarshal(raw, &text) == nil
	switch typ {
	case "string":
		if !quoted {
			return wrong()
		}
		return value.StringOf(text), nil
	case "int":
		b, ok := new(big.Int).SetString(string(raw), 10)
		if !ok || quoted {
			return wrong()
		}
		return wideInt(b)
	case "float":
		switch text {
		case "NaN":
			return value.FloatOf(math.NaN()), nil
		case "+Inf":
			return value.FloatOf(math.Inf(1)), nil
		case "-Inf":
			return value.FloatOf(math.Inf(-1)), nil
		}
		var f float64
		if json.Unmarshal(raw, &f) != nil {
			return wrong()
		}
		return value.FloatOf(f), nil
	case "decimal":
		if !quoted {
			text = string(raw)
		}
		d, err := decimal.Parse(text)
		if err != nil {
			return wrong()
		}
		return value.DecimalOf(d), nil
	case "bool":
		var b bool
		if json.Unmarshal(raw, &b) != nil {
			return wrong()
		}
		return value.BoolOf(b), nil
	case "timestamp":
		t, err := value.ParseTime(time.RFC3339Nano, text)
		if err != nil || !quoted {
			return wrong()
		}
		return value.FromTime(t)
	case "bytes":
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil || !quoted {
			return wrong()
		}
		return value.BytesOf(b), nil
	case "list":
		var list []json.RawMessage
		if json.Unmarshal(raw, &list) != nil {
			return wrong()
		}
		vs := make([]value.Value, len(list))
		for i, e := range list {
			var err error
			if vs[i], err = FromJSON("any", e); err != nil {
				return value.Value{}, err
			}
		}
		return value.ListOf(vs), nil
	case "any":
		return anyJSON(raw, text, quoted)
	}
	return value.Value{}, fmt.Errorf("a %s can't be read from JSON", typ)
}

func wideInt(b *big.Int) (value.Value, error) {
	if b.BitLen() > 127 {
		return value.Value{}, errors.New("an integer beyond 128 bits")
	}
	lo := new(big.Int).And(b, new(big.Int).SetUint64(math.MaxUint64))
	return value.WideIntOf(new(big.Int).Rsh(b, 64).Int64(), lo.Uint64()), nil
}

// anyJSON parses a value and infers its type from the JSON. A number without a fraction or an exponent is an integer.
func anyJSON(raw json.RawMessage, text string, quoted bool) (value.Value, error) {
	switch {
	case quoted:
		return value.StringOf(text), nil
	case string(raw) == "true", string(raw) == "false":
		return FromJSON("bool", raw)
	case len(raw) > 0 && raw[0] == '[':
		return FromJSON("list", raw)
	case len(raw) > 0 && raw[0] == '{':
		v, err := new(jsonvalue.Decoder).Parse(raw, new(vec.Arena))
		if err != nil {
			return v, fmt.Errorf("%s is not JSON: %w", raw, err)
		}
		return v.Clone(), nil
	case strings.ContainsAny(string(raw), ".eE"):
		return FromJSON("float", raw)
	}
	return FromJSON("int", raw)
}
