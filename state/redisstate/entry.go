package redisstate

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// reader extracts the values of some columns from a row's JSON object.
type reader struct {
	columns []state.Column
	scan    *jsonscan.Scanner
	found   []jsonscan.Field
	// unquoted holds the indexes of the columns that were integers in a former key. Such a column may now be a decimal,
	// which JSON encodes as a string, so its quotes must be removed to get the former field.
	unquoted []int
}

func newReader(columns []state.Column) reader {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return reader{columns: columns, scan: jsonscan.New(names), found: make([]jsonscan.Field, len(columns))}
}

// appendJSON appends the value of column i in the row that was scanned last.
func (r *reader) appendJSON(dst []byte, i int) []byte {
	switch f := r.found[i]; f.Kind {
	case jsonscan.Missing:
		return append(dst, "null"...)
	case jsonscan.String:
		if slices.Contains(r.unquoted, i) {
			return append(dst, f.Raw...)
		}
		return append(append(append(dst, '"'), f.Raw...), '"')
	default:
		return append(dst, f.Raw...)
	}
}

// fieldOf returns the hash field and the value for a record. The value is empty if the record deletes its row.
func (t *table) fieldOf(r *sink.Record) (field, value string, err error) {
	k, v := &t.keys, &t.values
	if err := k.scan.Scan(r.Key, k.found); err != nil {
		return "", "", err
	}
	if len(k.columns) == 1 {
		if field, err = k.text(); err != nil {
			return "", "", err
		}
	} else {
		list := []byte("[")
		for i := range k.columns {
			if i > 0 {
				list = append(list, ',')
			}
			list = k.appendJSON(list, i)
		}
		field = string(append(list, ']'))
	}
	if r.Value == nil {
		return field, "", nil
	}
	if err := v.scan.Scan(r.Value, v.found); err != nil {
		return "", "", err
	}
	if len(v.columns) == 1 {
		return field, string(v.appendJSON(nil, 0)), nil
	}
	object, err := v.object()
	return field, string(object), err
}

// object returns the reader's columns of the row that was scanned last, as a JSON object.
func (r *reader) object() ([]byte, error) {
	object := []byte("{")
	for i, c := range r.columns {
		if i > 0 {
			object = append(object, ',')
		}
		name, err := json.Marshal(c.Name)
		if err != nil {
			return nil, err
		}
		object = r.appendJSON(append(append(object, name...), ':'), i)
	}
	return append(object, '}'), nil
}

// text returns the value of the reader's only column, without quotes. In a column of type "any", a string keeps its
// quotes if its content is valid JSON, so that "1" differs from 1.
func (r *reader) text() (string, error) {
	switch f := r.found[0]; f.Kind {
	case jsonscan.Missing, jsonscan.Null:
		return "", fmt.Errorf("%s is the state's key, and is null", r.columns[0].Name)
	case jsonscan.String:
		b, err := jsonscan.Unescape(nil, f.Raw)
		if r.columns[0].Type == "any" && json.Valid(b) {
			b = r.appendJSON(nil, 0)
		}
		return string(b), err
	default:
		return string(f.Raw), nil
	}
}
