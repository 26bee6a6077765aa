package decode

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/format/debezium"
)

// This file gives a remedy to the error for a text such as n/a in a column of numbers, times or the like.

// nullSpellings are what people and their programs write for a missing value, in lower case.
var nullSpellings = []string{
	"", "na", "n/a", "n.a.", "#n/a", "#na", "<na>", "nan", "nat", "null", "(null)", "<null>", "nil", "none", "missing",
	"unknown", "undefined", `\n`, "-", "--", "---", "–", "—", "?", ".",
}

func spellsNull(text string) bool {
	const longest = 16
	text = strings.TrimSpace(text)
	return len(text) <= longest && slices.Contains(nullSpellings, strings.ToLower(text))
}

const orSkip = "; otherwise fix the record, or set on_bad_record: skip or dead_letter"

// explain adds the setting that reads a cell as null to the error for that cell, if it looks like a null.
func (n *csvNulls) explain(err error, cell int, text []byte) error {
	spelling := string(text)
	switch {
	case !spellsNull(spelling):
		return err
	case n.unquoted && n.isQuoted(cell):
		return batch.WithRemedy(err, fmt.Sprintf("if %q stands for null, list it in null_values and remove the setting nulls, "+
			"under which no cell in quotes is null", spelling)+orSkip)
	}
	var spelled []string
	for _, text := range append(slices.Clone(n.texts), strings.TrimSpace(spelling)) {
		if n.inSQL {
			spelled = append(spelled, "null_values = '"+strings.ReplaceAll(text, "'", "''")+"'")
		} else {
			spelled = append(spelled, strconv.Quote(text))
		}
	}
	setting := strings.Join(spelled, ", ")
	switch {
	case n.inSQL:
		setting = "give the table the option " + setting
	case n.unquoted:
		setting = "set decode: {csv: {nulls: unquoted, null_values: [" + setting + "]}}"
	default:
		setting = "set decode: {csv: {null_values: [" + setting + "]}}"
	}
	return batch.WithRemedy(err, "if that stands for null, "+setting+orSkip)
}

// explainNull is csvNulls.explain for a string in a format that has a null of its own. r is nil outside SQL.
func explainNull(err error, text string, r *sqlReader) error {
	if err == nil || !spellsNull(text) {
		return err
	}
	convert := "declare the field as a string, and convert its other values in a step"
	if r != nil {
		convert = convertInQuery(r.name, text, r.declared)
	}
	return batch.WithRemedy(err, fmt.Sprintf("if %q stands for null, %s, because null_values is only for CSV", text, convert)+orSkip)
}

func convertInQuery(column, text string, to fmt.Stringer) string {
	return fmt.Sprintf("declare the column as text and read it as nullif(%s, '%s')::%s", relname.Quote(column), text, to)
}

// explainNullValue is explainNull for any value.
func explainNullValue(err error, v value.Value, r *sqlReader) error {
	if err == nil || v.Kind() != value.String {
		return err
	}
	return explainNull(err, v.Str(), r)
}

// explainNull is for a type whose text is checked after decoding, in any format.
func (f *conformed) explainNull(err error, v value.Value) error {
	if v.Kind() != value.String || !spellsNull(v.Str()) {
		return err
	}
	return batch.WithRemedy(err, fmt.Sprintf("if that stands for null, give a table of CSV the option null_values = '%s', or else %s",
		v.Str(), convertInQuery(f.Name, v.Str(), f.Type))+orSkip)
}

// explainNull is for a string that the decoder of change events has refused.
func (d *Changes) explainNull(err error) error {
	e, ok := errors.AsType[*debezium.StringError](err)
	if !ok || strings.EqualFold(e.Text, "NaN") { // Debezium means the number, and has a remedy for it
		return err
	}
	if k := slices.Index(d.names, e.Column); k >= 0 {
		return explainNull(err, e.Text, d.sql[k])
	}
	return err
}
