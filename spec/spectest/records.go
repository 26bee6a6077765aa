package spectest

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/format/delimited"
	"github.com/tridentd/tridentd/spec"
)

// The properties that a test record may have in addition to its value, named as steps see them.
const (
	keyProperty       = "_key"
	timestampProperty = "_timestamp"
	headersProperty   = "_headers"
	valueProperty     = "_value"
)

var properties = []string{keyProperty, timestampProperty, headersProperty, valueProperty}

// writer encodes the literals of a test as the records of one source or static table.
type writer struct {
	test  *spec.Test
	what  string
	shape spec.Shape
}

// addColumns adds the fields of the rows to the CSV columns, unless the columns came from a header line.
func (w *writer) addColumns(rows []*spec.Literal) {
	if w.shape.Decode != "csv" || w.shape.Exact {
		return
	}
	for _, l := range rows {
		if v := l.Get(valueProperty); v != nil {
			l = v
		}
		for _, k := range l.Keys {
			if !slices.Contains(w.shape.Columns, k) && !slices.Contains(properties, k) {
				w.shape.Columns = append(w.shape.Columns, k)
			}
		}
	}
}

// columns returns the columns of a CSV source, or nil for any other format.
func (w *writer) columns() []string {
	if w.shape.Decode != "csv" {
		return nil
	}
	return w.shape.Columns
}

// record converts a literal to a record. The fields _key, _timestamp and _headers set the record's properties. Its
// value is the field _value if there is one, and otherwise consists of the remaining fields.
func (w *writer) record(l *spec.Literal) (r batch.Record, err error) {
	if !slices.ContainsFunc(l.Keys, func(k string) bool { return slices.Contains(properties, k) }) {
		r.Value, err = w.value(l)
		return r, err
	}
	rest := &spec.Literal{Kind: spec.LiteralMap, Fields: map[string]*spec.Literal{}}
	for _, k := range l.Keys {
		v := l.Fields[k]
		switch k {
		case keyProperty:
			if r.Key, err = w.text(v, "a key"); err != nil {
				return r, err
			}
		case timestampProperty:
			at, err := time.Parse(time.RFC3339Nano, v.Text)
			if err != nil || v.Kind != spec.LiteralText {
				return r, w.test.ProblemAt(v, "write it as 2026-01-01T00:00:00Z", "%s: the timestamp %s is not a valid time", w.what, v)
			}
			r.Timestamp = at.UnixMilli()
		case headersProperty:
			if v.Kind != spec.LiteralMap {
				return r, w.test.ProblemAt(v, "as in _headers: {trace: abc}", "%s: headers must map names to strings, not %s", w.what, v.Kind)
			}
			for _, name := range v.Keys {
				text, err := w.text(v.Fields[name], "a header")
				if err != nil {
					return r, err
				}
				r.Headers = append(r.Headers, batch.Header{Key: name, Value: text})
			}
		case valueProperty:
		default:
			rest.Keys = append(rest.Keys, k)
			rest.Fields[k] = v
		}
	}
	given := l.Get(valueProperty)
	switch {
	case given != nil && len(rest.Keys) > 0:
		return r, w.test.ProblemAt(rest.Fields[rest.Keys[0]], "", "%s: a record with _value has no other fields but _key, _timestamp and _headers", w.what)
	case given != nil:
		r.Value, err = w.value(given)
	case len(rest.Keys) > 0:
		r.Value, err = w.value(rest)
	}
	return r, err
}

// text returns the text of a scalar, or nil for null.
func (w *writer) text(l *spec.Literal, what string) ([]byte, error) {
	switch l.Kind {
	case spec.LiteralNull:
		return nil, nil
	case spec.LiteralText, spec.LiteralNumber, spec.LiteralBool:
		return []byte(l.Text), nil
	default:
		return nil, w.test.ProblemAt(l, "", "%s: %s must be a string, not %s", w.what, what, l.Kind)
	}
}

// value encodes a record's value in the format of the source. A string is used unchanged.
func (w *writer) value(l *spec.Literal) ([]byte, error) {
	switch {
	case l.Kind == spec.LiteralNull:
		return nil, nil
	case w.shape.Serializer != "":
		return w.serialized(l)
	case l.Kind == spec.LiteralText:
		return []byte(l.Text), nil
	case w.shape.Decode == "json":
		return l.AppendJSON(nil), nil
	case w.shape.Decode == "csv":
		return w.csv(l)
	}
	return w.text(l, "a record of decode: "+w.shape.Decode)
}

// csv encodes a mapping as a CSV line. The columns that the mapping omits are null.
func (w *writer) csv(l *spec.Literal) ([]byte, error) {
	if l.Kind != spec.LiteralMap {
		return nil, w.test.ProblemAt(l, "", "%s: a csv record must be a line or a mapping, not %s", w.what, l.Kind)
	}
	separator := cmp.Or(w.shape.Separator, ',')
	write := func(text []byte) []byte {
		if w.shape.NoQuotes {
			return text
		}
		return delimited.AppendCell(nil, text, separator)
	}
	var null []byte
	if len(w.shape.Nulls) > 0 && w.shape.Nulls[0] != "" {
		null = write([]byte(w.shape.Nulls[0]))
	}
	cells := slices.Repeat([][]byte{null}, len(w.shape.Columns))
	for _, k := range l.Keys {
		i := slices.Index(w.shape.Columns, k)
		if i < 0 {
			return nil, w.test.ProblemAt(l.Fields[k], "its columns are "+strings.Join(w.shape.Columns, ", "), "%s has no column %s", w.what, k)
		}
		if l.Fields[k].Kind == spec.LiteralNull {
			continue
		}
		cell, err := w.text(l.Fields[k], "column "+k)
		if err != nil {
			return nil, err
		}
		cells[i] = write(cell)
	}
	return append([]byte{}, bytes.Join(cells, []byte{separator})...), nil // a row with one empty cell is not null
}
