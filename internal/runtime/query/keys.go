package query

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// This file reads the keys that users give as text. Whatever a table, JSON, CSV or the console shows for a key finds
// that key. Some texts are shown for several values, such as null for a null and for a string, and then find them all.

// maxMeanings limits the keys that one list of texts can stand for.
const maxMeanings = 1 << 16

// Keys encodes the leading key columns, given as text. It returns each key that the texts can stand for, the most likely
// one first. No result is a prefix of another.
func (t *Table) Keys(texts []string) ([][]byte, error) {
	r := t.keyReader()
	return r.encode(texts, r.meanings)
}

// LiteralKeys is Keys for an operation that must not guess. In a string column, a text stands only for itself.
func (t *Table) LiteralKeys(texts []string) ([][]byte, error) {
	r := t.keyReader()
	return r.encode(texts, r.literal)
}

// prefixes is Keys in key order.
func (t *Table) prefixes(texts []string) ([][]byte, error) {
	all, err := t.Keys(texts)
	slices.SortFunc(all, bytes.Compare)
	return all, err
}

// keyReader reads the key columns of one table. It is for one goroutine at a time.
type keyReader struct {
	schema state.Schema
	texts  Texts // nil unless the table has SQL types
}

func (t *Table) keyReader() keyReader { return keyReader{t.Schema, t.Texts()} }

func (r keyReader) encode(texts []string, read func(column int, text string) ([]value.Value, error)) ([][]byte, error) {
	refuse := func(cause error, remedy string) ([][]byte, error) {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, remedy)
	}
	columns, name := r.schema.Key, phrase.State(r.schema.Name)
	if len(texts) > len(columns) {
		return refuse(phrase.Errorf("%d key values for %s, whose key has %d columns", len(texts), name, len(columns)), "")
	}
	all := [][]byte{nil}
	for i, text := range texts {
		values, err := read(i, text)
		if err != nil {
			return refuse(phrase.Errorf("key column %s of %s: %w", columns[i].Name, name, err), "")
		}
		encoded := encodeEach(values)
		if len(all)*len(encoded) > maxMeanings {
			return refuse(phrase.Errorf("the values can stand for more than %d keys of %s", maxMeanings, name),
				"pass fewer key columns")
		}
		longer := make([][]byte, 0, len(all)*len(encoded))
		for _, prefix := range all {
			for _, column := range encoded {
				longer = append(longer, slices.Concat(prefix, column))
			}
		}
		all = longer
	}
	return all, nil
}

// encodeEach returns the distinct key encodings of some values, in their order.
func encodeEach(values []value.Value) (all [][]byte) {
	for _, v := range values {
		if key := value.AppendKey(nil, v); !containsKey(all, key) {
			all = append(all, key)
		}
	}
	return all
}

func containsKey(all [][]byte, key []byte) bool {
	return slices.ContainsFunc(all, func(k []byte) bool { return bytes.Equal(k, key) })
}

// meanings returns the values that may have been shown as a text in a column, the most likely one first.
func (r keyReader) meanings(column int, text string) ([]value.Value, error) {
	all, err := r.literal(column, text)
	for _, original := range originals(r.schema.Key[column].Type, text) {
		more, _ := r.literal(column, original) // the error to report is that of the text itself
		all = append(all, more...)
	}
	switch text {
	case "null", "NULL":
		all = slices.Insert(all, 0, value.NullValue())
		if v, ok := r.inSQL(column, text); ok { // such as the null of JSON
			all = append(all, v)
		}
	case "":
		all = append(all, value.NullValue())
	}
	if len(all) == 0 {
		return nil, err
	}
	return all, nil
}

// originals returns the other texts that are shown as the given one: with quotes, with a table's escapes, or with CSV's
// guard against formulas.
func originals(typ, text string) (all []string) {
	var unquoted string
	if typ != "any" && strings.HasPrefix(text, `"`) && json.Unmarshal([]byte(text), &unquoted) == nil { // see shownAs
		all = append(all, unquoted)
	}
	unescaped, err := strconv.Unquote(`"` + text + `"`)
	if err == nil && (strings.ContainsFunc(unescaped, unicode.IsControl) || !utf8.ValidString(unescaped)) {
		all = append(all, unescaped)
	}
	if formula, ok := strings.CutPrefix(text, safetext.FormulaGuard); ok && safetext.StartsFormula(formula) {
		all = append(all, formula)
	}
	return all
}

// literal returns the values that a text spells in a column. There are several only if the column has no fixed type.
// The word null means a null, except in a string column.
func (r keyReader) literal(column int, text string) ([]value.Value, error) {
	typ := r.schema.Key[column].Type
	if v, ok := r.inSQL(column, text); ok && text != "null" {
		return []value.Value{v}, nil
	}
	switch {
	case typ == "any":
		return shownAs(text), nil
	case typ == "list" && text != "null":
		if lists := listsShownAs(text); lists != nil {
			return lists, nil
		}
		return nil, fmt.Errorf("%q is not a list", text)
	}
	v, err := parseAs(typ, text)
	if err != nil {
		return nil, err
	}
	return []value.Value{v}, nil
}

// inSQL reads a text as the SQL type of a column, if it has one.
func (r keyReader) inSQL(column int, text string) (_ value.Value, ok bool) {
	if r.texts == nil || r.schema.Key[column].Type == "bytes" { // SQL would take the base64 of JSON for the bytes themselves
		return value.Value{}, false
	}
	v, err := r.texts.Parse(column, text)
	return v, err == nil
}

// bound reads the limit of a range. In a column of type any, that is a JSON value or else a string.
func (r keyReader) bound(column int, text string) (value.Value, error) {
	if r.schema.Key[column].Type != "any" || r.texts != nil {
		all, err := r.literal(column, text)
		if err != nil {
			all, err = r.meanings(column, text)
		}
		if err != nil {
			return value.Value{}, err
		}
		return all[0], nil
	}
	if v, err := FromJSON("any", []byte(text)); err == nil {
		return value.Canonical(v), nil
	}
	return value.StringOf(text), nil
}

// shown returns the texts that tables and the console show for each column of a key. It may modify the key.
func (r keyReader) shown(key []value.Value) [][]string {
	if r.texts != nil {
		r.texts.Convert(key)
	}
	all := make([][]string, len(key))
	for i, v := range key {
		text := string(value.AppendText(nil, v))
		all[i] = []string{text}
		if v.Kind() == value.Time {
			all[i] = append(all[i], strings.Replace(text, "T", " ", 1))
		}
	}
	return all
}

// timeLayouts are RFC 3339, psql's offset of whole hours, and shorter forms, which are in UTC. Each takes a fraction
// after the seconds.
var timeLayouts = []string{
	time.RFC3339, "2006-01-02T15:04:05Z07", "2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly,
}

func parseTime(text string) (value.Value, error) {
	for _, infinite := range []value.Instant{value.Infinity, value.NegativeInfinity} {
		if text == infinite.Value().String() {
			return infinite.Value(), nil
		}
	}
	for _, layout := range timeLayouts {
		if t, err := value.ParseTime(layout, strings.Replace(text, " ", "T", 1)); err == nil {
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
		return parseTime(text)
	case "bytes":
		v, err := base64.StdEncoding.DecodeString(text)
		if digits, ok := strings.CutPrefix(text, `\x`); ok { // as psql shows them
			v, err = hex.DecodeString(digits)
		}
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
			all = append(all, listsShownAs(text)...)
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

// listsShownAs returns the lists whose JSON is the given text. JSON does not say which type the elements have.
func listsShownAs(text string) (all []value.Value) {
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
