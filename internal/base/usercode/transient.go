package usercode

import "errors"

type transientError struct{ err error }

func (m *transientError) Error() string { return m.err.Error() }
func (m *transientError) Unwrap() error { return m.err }

// MarkTransient marks an error of a user function, so that its batch is retried. It returns nil for nil.
func MarkTransient(err error) error {
	if err == nil {
		return nil
	}
	return &transientError{err}
}

// IsTransient reports whether err, or an error that it wraps, was marked by MarkTransient.
func IsTransient(err error) bool {
	_, ok := errors.AsType[*transientError](err)
	return ok
}
