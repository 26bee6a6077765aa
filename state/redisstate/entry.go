package redisstate

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/tridentd/tridentd/internal/format/jsonscan"
	"github.com/tridentd/tridentd/sink"
	"github.com/tridentd/tridentd/state"
)

// reader finds the fields of some columns in a row's object.
type reader struct {
	columns []state.Column
	scan    *jsonscan.Scanner
	found   []jsonscan.Field
	// unquoted lists the columns of a former key that had integers. A record may have a decimal there, which is a string.
	unquoted []int
}

func newReader(columns []state.Column) reader {
	names := make([]string, len(columns))
	for i, c := range columns {
		names[i] = c.Name
	}
	return reader{columns: columns, scan: jsonscan.New(names), found: make([]jsonscan.Field, len(columns))}
}

// appendJSON appends the value of a column that was found.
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

// fieldOf is a record's field in the hash, and its value: empty if the row goes.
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

// object returns the columns that were found as a JSON object.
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

// text is the only column's value as it is, without quotes. Of a column of any type, a string keeps them if it could be taken for another value.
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
