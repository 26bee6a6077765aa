package csvscan

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// DialectOf returns the dialect that a record carries.
func DialectOf(r *batch.Record) Dialect {
	for i := range r.Headers {
		if h := &r.Headers[i]; h.Key == DialectHeader {
			return DecodeDialect(h.Value)
		}
	}
	return Dialect{}
}

// SplitRecord is Split for a record that must have a number of fields. Its error names the setting that helps.
func (d Dialect) SplitRecord(raw []byte, columns int, dst [][]byte, scratch []byte) (fields [][]byte, newScratch []byte, err error) {
	fields, scratch, err = d.Split(raw, dst, scratch)
	switch {
	case err != nil:
	case len(fields) == columns:
		return fields, scratch, nil
	case d.Origin == File:
		err = Count(fields, columns)
	default:
		err = batch.WithRemedy(fmt.Errorf("the record has %d cells, and the source has %d columns", len(fields), columns),
			"declare a column for each cell, in their order, and check the separator")
	}
	return fields, scratch, d.recordError(raw, err)
}

// cure is one of the Settings that can make a record readable, with its spellings in Go.
type cure struct {
	name            string
	values          []string
	inFile, inTopic string
}

var (
	backslashes = cure{"escape", []string{"backslash"}, `file.Format.Escape = "backslash"`, `kafka.CSVFormat.Escape("backslash")`}
	bareQuotes  = cure{"quotes", []string{"bare"}, `file.Format.Quotes = "bare"`, `kafka.CSVFormat.Quotes("bare")`}
	noQuotes    = cure{"quotes", []string{"none"}, `file.Format.Quotes = "none"`, `kafka.CSVFormat.Quotes("none")`}
	decimalMark = cure{"decimal", []string{".", ","}, `file.Format.Decimal "." or ","`, `kafka.CSVFormat.Decimal with "." or ","`}
)

// set returns the advice to apply the setting to records of an origin.
func (c cure) set(o Origin) phrase.Phrase {
	switch o {
	case RecordValue:
		return phrase.Set(phrase.Option("decode.csv."+c.name, c.values...).InSQL(c.name).InGo(c.inTopic))
	case RecordKey:
		return phrase.Set(phrase.Option("decode_key.csv."+c.name, c.values...).InGo(c.inTopic))
	case File:
	}
	return phrase.Set(phrase.Option(c.name, c.values...).Where("in the file settings").InGo(c.inFile))
}

func (d Dialect) recordError(raw []byte, err error) error {
	syntax, isSyntax := errors.AsType[*Error](err)
	switch {
	case !d.Backslash && (bytes.Contains(raw, []byte(`\"`)) || bytes.Contains(raw, []byte{'\\', d.Sep()})):
		return phrase.WithRemedy(err,
			phrase.Of("%s if a backslash escapes the next character", backslashes.set(d.Origin)))
	case isSyntax && syntax.Msg == msgBareQuote:
		return phrase.WithRemedy(err, phrase.Of("%s if such a quote is text", bareQuotes.set(d.Origin)))
	case isSyntax && syntax.Msg == msgAfterQuote:
		return phrase.WithRemedy(err,
			phrase.Of("correct the record, or %s if the %s never quotes fields", noQuotes.set(d.Origin), d.Origin.noun()))
	}
	return err
}

// FieldError returns the error for a cell that cannot be read, with the setting that helps if there is one.
func (d Dialect) FieldError(name string, cell []byte, err error) error {
	err = fmt.Errorf("field %s: %w", name, err)
	if _, ok := errors.AsType[*MarkError](err); ok {
		return phrase.WithRemedy(err, decimalMark.set(d.Origin))
	}
	if !utf8.Valid(cell) && d.Origin == File {
		return phrase.WithRemedy(err, remedy.NameEncoding)
	}
	return err
}
