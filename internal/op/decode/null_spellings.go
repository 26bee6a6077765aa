package decode

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/relname"
	"github.com/tridentd/tridentd/internal/base/remedy"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/compile/catalog"
	"github.com/tridentd/tridentd/internal/format/csvscan"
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

// advise adds a remedy to the error for a text that looks like a null.
func advise(err error, format string, args ...any) error {
	return phrase.WithRemedy(err, phrase.Of("%s; otherwise fix the record, or %s", phrase.Of(format, args...), remedy.SkipBad))
}

// explain adds the setting that reads a cell as null to the error for that cell, if it looks like a null.
func (n *csvNulls) explain(err error, cell int, text []byte) error {
	spelling := string(text)
	switch {
	case !spellsNull(spelling), n.dialect.Origin == csvscan.RecordKey: // keys have no settings for nulls
		return err
	case n.rule == catalog.NullsUnquoted && n.isQuoted(cell):
		return advise(err, "if %q stands for null, list it in null_values and remove the setting nulls, "+
			"under which no cell in quotes is null", spelling)
	}
	texts := append(slices.Clone(n.texts), strings.TrimSpace(spelling))
	setting := phrase.Option("decode.csv.null_values", texts...).List().InSQL("null_values")
	if n.unquoted {
		setting = phrase.Option("null_values", texts...).List().Where("next to nulls")
	}
	if n.rule == catalog.NullsByColumn && !n.isQuoted(cell) { // without it, "" would become null too
		return advise(err, "if that stands for null, %s, %s", phrase.Set(setting), phrase.Option("nulls", "unquoted"))
	}
	return advise(err, "if that stands for null, %s", phrase.Set(setting))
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
	return advise(err, "if %q stands for null, %s, because null_values is only for CSV", text, convert)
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

// explainNull adds the remedy for a text that looks like a null. It handles a type whose text is checked after
// decoding, in any format.
func (f *conformed) explainNull(err error, v value.Value) error {
	if v.Kind() != value.String || !spellsNull(v.Str()) {
		return err
	}
	return advise(err, "if that stands for null, give a table of CSV the option null_values = '%s', or else %s",
		v.Str(), convertInQuery(f.Name, v.Str(), f.Type))
}

// explainNull adds the remedy for a text that looks like a null. It handles a string that the decoder of change events
// has refused.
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
