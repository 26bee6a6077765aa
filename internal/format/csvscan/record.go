package csvscan

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/tridentd/tridentd/batch"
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

// RecordError returns an error of Split or Count about a record, with the setting that helps if there is one.
func (d Dialect) RecordError(raw []byte, err error) error {
	syntax, isSyntax := errors.AsType[*Error](err)
	switch {
	case !d.Backslash && (bytes.Contains(raw, []byte(`\"`)) || bytes.Contains(raw, []byte{'\\', d.Sep()})):
		return batch.WithRemedy(err, "set escape: backslash in the file settings if a backslash escapes the next character")
	case isSyntax && syntax.Msg == msgBareQuote:
		return batch.WithRemedy(err, "set quotes: bare in the file settings if such a quote is text")
	case isSyntax && syntax.Msg == msgAfterQuote:
		return batch.WithRemedy(err, "correct the record, or set quotes: none in the file settings if the file never quotes fields")
	}
	return err
}

// FieldError returns the error for a cell that cannot be read, with the setting that helps if there is one.
func FieldError(name string, cell []byte, err error) error {
	err = fmt.Errorf("field %s: %w", name, err)
	if _, ok := errors.AsType[*MarkError](err); ok {
		return batch.WithRemedy(err, `set the decimal mark in the file settings: decimal: "." or decimal: ","`)
	}
	if !utf8.Valid(cell) {
		return batch.WithRemedy(err, "save the file as UTF-8, or name its encoding in the file settings, as in encoding: windows-1252")
	}
	return err
}
