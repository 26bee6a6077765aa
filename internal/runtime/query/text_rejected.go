package query

import (
	"errors"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/plan"
)

// rejectedTexts is the Texts of the state _rejected in a pipeline in SQL. It says where a row comes from in the words
// of the file, and shows a record as text if it is valid UTF-8.
type rejectedTexts struct{ outline *plan.Outline }

// The columns of _rejected that say where a row comes from.
const (
	sourceColumn = iota
	topicColumn
	partitionColumn
	offsetColumn
)

// Types implements Texts.
func (rejectedTexts) Types() []string {
	return []string{
		"text", "text", "bigint", "bigint", "bigint", "text", "text", "text", "bigint", "timestamptz", "text", "text",
	}
}

// Convert implements Texts. The row may consist of only the key columns.
func (t rejectedTexts) Convert(row []value.Value) {
	at := batch.Partition{Source: row[sourceColumn].Str(), Topic: row[topicColumn].Str()}
	if t.outline.IsStage(at) {
		row[sourceColumn] = value.StringOf(t.outline.Label(at.Source))
		row[partitionColumn], row[offsetColumn] = value.NullValue(), value.NullValue()
	}
	if r := t.outline.Relation(at.Source); r != nil && r.Kind == plan.KindTable && r.Connector == "postgres" {
		row[topicColumn], row[partitionColumn] = value.NullValue(), value.NullValue()
	}
	for i, v := range row {
		switch {
		case v.IsNull():
		case v.Kind() == value.Bytes && utf8.Valid(v.Bytes()):
			row[i] = value.StringOf(string(v.Bytes()))
		default:
			row[i] = value.StringOf(string(value.AppendText(nil, v)))
		}
	}
}

// Parse implements Texts. The key is shown as it is stored.
func (rejectedTexts) Parse(int, string) (value.Value, error) {
	return value.Value{}, errors.ErrUnsupported
}

// WithOffset implements Texts. The key has no time.
func (rejectedTexts) WithOffset(int, string) string { return "" }
