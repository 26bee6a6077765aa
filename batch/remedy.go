package batch

import "errors"

// WithRemedy attaches a remedy to the error of a decoder or function. The remedy is an imperative phrase such as "set
// tombstones: skip on the source". The record stays a bad record, and the error's text does not change. When the
// pipeline stops at the record, or reports that it skipped it, the remedy replaces the general advice.
//
// WithRemedy returns nil if err is nil.
func WithRemedy(err error, remedy string) error {
	if err == nil {
		return nil
	}
	return &remedied{err, remedy}
}

// RemedyOf returns the outermost remedy that WithRemedy added to err's chain, or else that of an *Error in the chain.
// It returns "" if there is none.
func RemedyOf(err error) string {
	if r, ok := errors.AsType[*remedied](err); ok {
		return r.remedy
	}
	if e, ok := errors.AsType[*Error](err); ok {
		return e.Remedy
	}
	return ""
}

type remedied struct {
	error
	remedy string
}

func (r *remedied) Unwrap() error { return r.error }
