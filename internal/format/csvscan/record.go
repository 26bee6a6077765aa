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

// These are the settings of a file source that can make a record readable.
var (
	backslashes = phrase.Option("escape", "backslash").Where(ofFile).InGo(`file.Format.Escape = "backslash"`)
	bareQuotes  = phrase.Option("quotes", "bare").Where(ofFile).InGo(`file.Format.Quotes = "bare"`)
	noQuotes    = phrase.Option("quotes", "none").Where(ofFile).InGo(`file.Format.Quotes = "none"`)
	decimalMark = phrase.Option("decimal", ".", ",").Where(ofFile).InGo(`file.Format.Decimal "." or ","`)
)

const ofFile = "in the file settings"

// RecordError returns an error of Split or Count about a record, with the setting that helps if there is one.
func (d Dialect) RecordError(raw []byte, err error) error {
	syntax, isSyntax := errors.AsType[*Error](err)
	switch {
	case !d.Backslash && (bytes.Contains(raw, []byte(`\"`)) || bytes.Contains(raw, []byte{'\\', d.Sep()})):
		return phrase.WithRemedy(err, phrase.Of("%s if a backslash escapes the next character", phrase.Set(backslashes)))
	case isSyntax && syntax.Msg == msgBareQuote:
		return phrase.WithRemedy(err, phrase.Of("%s if such a quote is text", phrase.Set(bareQuotes)))
	case isSyntax && syntax.Msg == msgAfterQuote:
		return phrase.WithRemedy(err,
			phrase.Of("correct the record, or %s if the file never quotes fields", phrase.Set(noQuotes)))
	}
	return err
}

// FieldError returns the error for a cell that cannot be read, with the setting that helps if there is one.
func FieldError(name string, cell []byte, err error) error {
	err = fmt.Errorf("field %s: %w", name, err)
	if _, ok := errors.AsType[*MarkError](err); ok {
		return phrase.WithRemedy(err, phrase.Set(decimalMark))
	}
	if !utf8.Valid(cell) {
		return phrase.WithRemedy(err, remedy.NameEncoding)
	}
	return err
}
