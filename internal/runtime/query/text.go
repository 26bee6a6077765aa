package query

import (
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/op/view"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/state"
)

// This file lets a reader ask for values as psql shows them: 5.00 for a numeric(12,2), and t for true. That applies to
// the tables and views of a pipeline in SQL, and to the results of ad hoc queries. Other states have no SQL types.

// TextWriter is a RowWriter that may want the text of each value in place of the value.
type TextWriter interface {
	WantsText() bool
	// TextFollows is called before Begin if each value will be a string or null. It gets the SQL type of each column.
	// The columns of Begin still have the types of the values.
	TextFollows(sqlTypes []string)
}

// WantsText reports whether w is a TextWriter that wants text.
func WantsText(w RowWriter) bool {
	t, ok := w.(TextWriter)
	return ok && t.WantsText()
}

// TextFollows calls w.TextFollows. WantsText(w) must be true.
func TextFollows(w RowWriter, sqlTypes []string) { w.(TextWriter).TextFollows(sqlTypes) }

// Texts converts between the stored values of a table and their text. It is for one goroutine at a time.
type Texts interface {
	// Types returns the SQL type of each of the table's Columns.
	Types() []string
	// Convert replaces each value of a row by its text, unless it is null. The row should come from DecodeScaled.
	Convert(row []value.Value)
	// Parse returns the stored value that a text stands for in a column.
	Parse(column int, text string) (value.Value, error)
	// WithOffset returns the full spelling of a text whose value depends on a time zone other than UTC, and otherwise "".
	WithOffset(column int, text string) string
}

// Texts returns the converter between the table's values and their text. It returns nil unless t is a table, a view or
// the rejected rows of a pipeline in SQL.
func (t *Table) Texts() Texts {
	if t.answers == nil {
		return nil
	}
	if o := t.answers.Outline(); o != nil && t.Schema.Name == compute.RejectedState {
		return rejectedTexts{o}
	}
	if t.SQL == nil || support == nil {
		return nil
	}
	return support.NewTexts(t)
}

// TextsOf is Table.Texts for a state with the given schema.
func (a *Answers) TextsOf(s state.Schema) Texts {
	return (&Table{Schema: s, SQL: a.plan.SQLColumns[s.Name], answers: a}).Texts()
}

// TextOf returns the text of a value of a type in SQL, in a pipeline with the given time zone. The value is not null.
func TextOf(v value.Value, t sqltype.Type, zone string) string {
	if support == nil {
		return string(value.AppendText(nil, v))
	}
	return support.TextOf(v, t, zone)
}

// TextsFor returns the Texts of t if w wants text, and then notifies w. Otherwise it returns nil.
func (t *Table) TextsFor(w RowWriter) Texts {
	if !WantsText(w) {
		return nil
	}
	texts := t.Texts()
	if texts != nil {
		TextFollows(w, texts.Types())
	}
	return texts
}

// DecodeScaled is Decode for a row that will be shown as text. A number whose scale a view has stored with it comes as a
// string that has its trailing zeros.
func DecodeScaled(row []value.Value, s state.Schema, key, val []byte) ([]value.Value, error) {
	start := len(row)
	row, err := Decode(row, s, key, val)
	if err == nil {
		view.SpellScaled(row[start:], s, key, val)
	}
	return row, err
}

// DecodeFor is DecodeScaled for a row that texts will convert, and Decode if texts is nil.
func DecodeFor(texts Texts, row []value.Value, s state.Schema, key, val []byte) ([]value.Value, error) {
	if texts == nil {
		return Decode(row, s, key, val)
	}
	return DecodeScaled(row, s, key, val)
}
