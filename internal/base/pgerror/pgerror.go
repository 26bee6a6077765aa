// Package pgerror attaches PostgreSQL's error codes (SQLSTATEs) to errors.
//
// An error gets its code where it arises, and keeps it when it is wrapped. The code is the one that PostgreSQL gives for
// the same mistake, or FeatureNotSupported for a statement that only PostgreSQL can run. It is never part of the message.
package pgerror

import (
	"errors"
	"fmt"
)

// Code is a SQLSTATE. The empty Code means that none is known.
type Code string

// Class returns the first two characters, which related codes share.
func (c Code) Class() string { return string(c[:min(len(c), 2)]) }

// Coded is an error that may have a code. Error types with fields of their own implement it.
type Coded interface {
	error
	SQLState() Code
}

type withCode struct {
	error
	code Code
}

func (e *withCode) SQLState() Code { return e.code }
func (e *withCode) Unwrap() error  { return e.error }

// New is errors.New with a code.
func New(code Code, message string) error { return Wrap(code, errors.New(message)) }

// Errorf is fmt.Errorf with a code.
func Errorf(code Code, format string, args ...any) error {
	return Wrap(code, fmt.Errorf(format, args...))
}

// Wrap gives an error a code, in place of any that it has. It returns nil for nil.
func Wrap(code Code, err error) error {
	if err == nil {
		return nil
	}
	return &withCode{err, code}
}

// CodeOf returns the outermost code in an error's chain, or the empty Code.
func CodeOf(err error) Code {
	coded, ok := errors.AsType[Coded](err)
	if !ok {
		return ""
	}
	if code := coded.SQLState(); code != "" {
		return code
	}
	return CodeOf(errors.Unwrap(coded))
}
