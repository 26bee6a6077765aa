package phrase

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/tridentd/tridentd/batch"
)

// Errorf is like fmt.Errorf, but keeps the arguments that are phrases or errors until Speller.Error spells the result.
func Errorf(format string, args ...any) error {
	return &formattedError{plain: fmt.Errorf(format, args...), format: format, args: detach(args)}
}

type formattedError struct {
	plain  error
	format string
	args   []any
}

func (e *formattedError) Error() string { return e.plain.Error() }
func (e *formattedError) Unwrap() error { return e.plain }

// NewError is batch.NewError with a remedy that is a phrase.
func NewError(kind batch.Kind, code batch.Code, op string, err error, remedy Phrase) *batch.Error {
	return batch.NewError(kind, code, op, &advised{err, remedy}, remedy.String())
}

// Advise returns a copy of e with another remedy.
func Advise(e *batch.Error, remedy Phrase) *batch.Error {
	c := *e
	if c.Err == nil { // the error's text then has the code
		c.Err = errors.New(string(e.Code))
	}
	c.Err = &advised{c.Err, remedy}
	c.Remedy = remedy.String()
	return &c
}

// AdviseAlso returns a copy of e with further advice after its remedy.
func AdviseAlso(e *batch.Error, more Phrase) *batch.Error {
	if e.Remedy == "" {
		return Advise(e, more)
	}
	return Advise(e, Of("%s; %s", e.Remedy, more))
}

// Advises reports whether err was last given this remedy, which must be a result of Of.
func Advises(err error, remedy Phrase) bool {
	a, ok := errors.AsType[*advised](err)
	return ok && a.remedy == remedy
}

// WithRemedy is batch.WithRemedy with a remedy that is a phrase.
func WithRemedy(err error, remedy Phrase) error {
	if err == nil {
		return nil
	}
	return batch.WithRemedy(&advised{err, remedy}, remedy.String())
}

// advised carries the phrase of a remedy in the chain of causes, because the public batch.Error has only a string for
// it. The phrase thus survives when a caller builds a new error from the Err and the Remedy of another.
type advised struct {
	error
	remedy Phrase
}

func (a *advised) Unwrap() error { return a.error }

// spelled is an error whose text is final.
type spelled struct {
	text     string
	original error
	coded    *batch.Error // a spelled copy of the original's outermost *batch.Error; may be nil
}

func (e *spelled) Error() string { return e.text }

func (e *spelled) Unwrap() []error {
	if e.coded == nil {
		return []error{e.original}
	}
	return []error{e.coded, e.original}
}

// Error returns err with its phrases spelled, both in its text and in the fields of the *batch.Error that errors.As
// finds. It returns err itself if that changes nothing. The result keeps all causes of err, and is a *batch.Error if
// err is one. A later Speller leaves it as it is.
func (s Speller) Error(err error) error {
	if err == nil {
		return nil
	}
	if e, ok := err.(*batch.Error); ok { //nolint:errorlint // a wrapped one is handled below
		return s.BatchError(e)
	}
	text := s.message(err)
	if text == err.Error() {
		return err
	}
	result := &spelled{text: text, original: err}
	if e, ok := errors.AsType[*batch.Error](err); ok {
		result.coded = s.BatchError(e)
	}
	return result
}

// BatchError is like Error, but takes and returns a *batch.Error.
func (s Speller) BatchError(e *batch.Error) *batch.Error {
	if e == nil || e.Err == nil {
		return e
	}
	text, remedy := s.message(e.Err), s.remedy(e.Remedy, e.Err)
	if text == e.Err.Error() && remedy == e.Remedy {
		return e
	}
	c := *e
	c.Err = &spelled{text: text, original: e} // so that errors.Is still finds e
	c.Remedy = remedy
	return &c
}

// RemedyOf is like batch.RemedyOf, and spells the remedy.
func (s Speller) RemedyOf(err error) string { return s.remedy(batch.RemedyOf(err), err) }

// remedy spells the remedy of an error with the given cause. It keeps any advice that callers have added to the string.
func (s Speller) remedy(text string, cause error) string {
	for ; cause != nil; cause = errors.Unwrap(cause) {
		if a, ok := cause.(*advised); ok { //nolint:errorlint // this is the traversal
			text = strings.Replace(text, a.remedy.String(), a.remedy.Spell(s), 1)
		}
	}
	return text
}

// message returns the spelled text of an error.
func (s Speller) message(err error) string {
	switch e := err.(type) { //nolint:errorlint // this is the traversal
	case *spelled:
		return e.text
	case *formattedError:
		return fmt.Errorf(e.format, s.Args(e.args)...).Error()
	case *batch.Error:
		return s.BatchError(e).Error()
	case interface{ Unwrap() error }:
		return s.wrapper(err.Error(), e.Unwrap())
	case interface{ Unwrap() []error }:
		return s.wrapper(err.Error(), e.Unwrap()...)
	}
	return err.Error()
}

// wrapper spells the text of a wrapper such as fmt.Errorf or errors.Join, which has copied the whole text of each cause.
// It works from the end, because a wrapper puts its own words, which may quote the user's data, before a cause.
func (s Speller) wrapper(text string, causes ...error) string {
	done := ""
	for _, cause := range slices.Backward(causes) {
		if cause == nil {
			continue
		}
		plain := cause.Error()
		if at := strings.LastIndex(text, plain); at >= 0 {
			done = s.message(cause) + text[at+len(plain):] + done
			text = text[:at]
		}
	}
	return text + done
}
