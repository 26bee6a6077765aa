package query

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/enc"
	"github.com/tridentd/tridentd/internal/base/keytext"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/safetext"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/state"
)

// This file reads the keys that users give as text. See keytext.Spelling.

// maxKeys limits the keys that one list of texts can stand for.
const maxKeys = 1 << 16

// Keys encodes the leading key columns, given as text, and returns them in key order. There are several only if a column
// has no fixed type, or is a list. No result is a prefix of another.
func (t *Table) Keys(ctx context.Context, spelling keytext.Spelling, texts []string) ([][]byte, error) {
	choices, err := t.keyReader(spelling).encode(texts)
	if err != nil {
		return nil, err
	}
	if len(choices) > 1 {
		for _, keys := range choices {
			for _, err := range t.ScanSpans(ctx, spansOf(keys)) {
				return keys, err // they have a row
			}
		}
	}
	return choices[0], nil
}

// KeysToDelete is Keys for a deletion, which must not guess. The texts are literal, and a time needs an offset unless
// the table is in SQL and its zone is UTC.
func (t *Table) KeysToDelete(ctx context.Context, texts []string) ([][]byte, error) {
	keys, err := t.Keys(ctx, keytext.Literal, texts)
	if err != nil {
		return nil, err
	}
	r := t.keyReader(keytext.Literal)
	for i, text := range texts {
		if spelled := r.withOffset(i, text); spelled != "" {
			return nil, r.refuse(i, fmt.Errorf("the time %q has no offset from UTC", text),
				fmt.Sprintf("add the offset that you mean; a query reads that time as '%s'", spelled))
		}
	}
	return keys, nil
}

// spansOf returns the ranges of the keys that begin with each prefix.
func spansOf(prefixes [][]byte) []Span {
	spans := make([]Span, len(prefixes))
	for i, prefix := range prefixes {
		spans[i] = Span{prefix, enc.PrefixEnd(prefix)}
	}
	return spans
}

// keyReader reads the key columns of one table. It is for one goroutine at a time.
type keyReader struct {
	schema   state.Schema
	texts    Texts // nil unless the table has SQL types
	spelling keytext.Spelling
}

func (t *Table) keyReader(spelling keytext.Spelling) keyReader {
	return keyReader{t.Schema, t.Texts(), spelling}
}

func (r keyReader) refuse(column int, cause error, remedy string) error {
	cause = phrase.Errorf("key column %s of %s: %w", r.schema.Key[column].Name, phrase.State(r.schema.Name), cause)
	return batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, remedy)
}

// encode returns the sorted keys of each way to read the texts, the preferred way first.
func (r keyReader) encode(texts []string) ([][][]byte, error) {
	if columns := len(r.schema.Key); len(texts) > columns {
		cause := phrase.Errorf("%d key values for %s, whose key has %d columns", len(texts), phrase.State(r.schema.Name), columns)
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "query", cause, "")
	}
	choices := [][][]byte{{nil}}
	count := 1
	for i, text := range texts {
		readings, err := r.read(i, text)
		if err != nil {
			return nil, r.refuse(i, err, "")
		}
		count *= len(encodeEach(slices.Concat(readings...)))
		if count > maxKeys {
			return nil, r.refuse(i, fmt.Errorf("the values can stand for more than %d keys", maxKeys), "pass fewer key columns")
		}
		var longer [][][]byte
		for _, prefixes := range choices {
			for _, values := range readings {
				longer = append(longer, appendEach(prefixes, encodeEach(values)))
			}
		}
		choices = longer
	}
	return choices, nil
}

// appendEach returns each prefix followed by each column. They are sorted if both arguments are.
func appendEach(prefixes, columns [][]byte) (all [][]byte) {
	for _, prefix := range prefixes {
		for _, column := range columns {
			all = append(all, slices.Concat(prefix, column))
		}
	}
	return all
}

// encodeEach returns the distinct key encodings of some values, in key order.
func encodeEach(values []value.Value) (all [][]byte) {
	for _, v := range values {
		all = append(all, value.AppendKey(nil, v))
	}
	slices.SortFunc(all, bytes.Compare)
	return slices.CompactFunc(all, bytes.Equal)
}

func containsKey(all [][]byte, key []byte) bool {
	return slices.ContainsFunc(all, func(k []byte) bool { return bytes.Equal(k, key) })
}

// read returns the values of each way to read a text in a column. Only keytext.Printed can have a second way.
func (r keyReader) read(column int, text string) (readings [][]value.Value, _ error) {
	literal, err := r.literal(column, text)
	if err == nil {
		readings = append(readings, literal)
	}
	switch original := r.original(column, text); {
	case original == nil:
		return readings, err
	case r.spelling == keytext.Shown:
		return [][]value.Value{original}, nil
	default:
		return append(readings, original), nil
	}
}

// original returns the values that the console or a command displays as a text, if they differ from its literal ones.
func (r keyReader) original(column int, text string) []value.Value {
	if r.spelling == keytext.Literal {
		return nil
	}
	isJSON := r.texts != nil && r.texts.Types()[column] == "jsonb"
	if r.spelling == keytext.Shown && isJSON && text != "NULL" { // its quotes and its null are those of JSON
		if v, err := r.texts.Parse(column, text); err == nil {
			return []value.Value{v}
		}
	}
	if text == "null" || text == "NULL" {
		return []value.Value{value.NullValue()}
	}
	plain := text
	switch {
	case !strings.HasPrefix(text, `"`) && r.spelling == keytext.Printed:
		plain = unescape(text)
	case strings.HasPrefix(text, `"`) && (r.schema.Key[column].Type != "any" || r.texts != nil): // parseAny takes quotes
		_ = json.Unmarshal([]byte(text), &plain) // it stays as it is unless it is a string of JSON
	}
	if plain == text {
		return nil
	}
	values, _ := r.literal(column, plain) // the error to report is that of the text itself
	return values
}

// unescape undoes CSV's guard against formulas, or a table's escapes of control characters and invalid UTF-8.
func unescape(text string) string {
	if formula, ok := strings.CutPrefix(text, safetext.FormulaGuard); ok && safetext.StartsFormula(formula) {
		return formula
	}
	plain, err := strconv.Unquote(`"` + text + `"`)
	if err == nil && (strings.ContainsFunc(plain, unicode.IsControl) || !utf8.ValidString(plain)) {
		return plain
	}
	return text
}

// literal returns the values that a text spells in a column. The word null means a null, except in a string column.
func (r keyReader) literal(column int, text string) ([]value.Value, error) {
	typ := r.schema.Key[column].Type
	v, err := parseAs(typ, text)
	// SQL would take base64 for the bytes themselves, and ignore the offset of a timestamp without a zone.
	if err == nil && (typ == "bytes" || typ == "timestamp") {
		return []value.Value{v}, nil
	}
	if r.texts != nil && text != "null" {
		if v, err := r.texts.Parse(column, text); err == nil {
			return []value.Value{v}, nil
		}
	}
	switch typ {
	case "any":
		if r.spelling == keytext.Literal {
			return parseAny(text), nil
		}
		return append(parseAny(text), parseLists(text)...), nil
	case "list":
		if err == nil { // a null
			break
		}
		if lists := parseLists(text); lists != nil {
			return lists, nil
		}
		err = fmt.Errorf("%q is not a list", text)
	case "timestamp":
		v, err = parseTime(strings.Replace(text, " ", "T", 1), slices.Concat(layoutsWithOffset, layoutsInUTC)...)
	}
	if err != nil {
		return nil, err
	}
	return []value.Value{v}, nil
}

// These are the layouts of the times that have no SQL type. Each takes a fraction after the seconds.
var (
	layoutsWithOffset = []string{time.RFC3339, "2006-01-02T15:04:05Z07"}
	layoutsInUTC      = []string{"2006-01-02T15:04:05", "2006-01-02T15:04", time.DateOnly}
)

// withOffset returns the full spelling of a time whose text leaves its offset open, and "" for any other text.
func (r keyReader) withOffset(column int, text string) string {
	if r.texts != nil {
		return r.texts.WithOffset(column, text)
	}
	v, err := parseTime(strings.Replace(text, " ", "T", 1), layoutsInUTC...)
	if err != nil || r.schema.Key[column].Type != "timestamp" || v.String() == text {
		return ""
	}
	return v.String()
}
