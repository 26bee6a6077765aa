// Package transient marks the errors of user functions for which a batch is retried.
package transient

import "errors"

type marked struct{ err error }

func (m *marked) Error() string { return m.err.Error() }
func (m *marked) Unwrap() error { return m.err }

// Mark marks an error as temporary. Mark(nil) is nil.
func Mark(err error) error {
	if err == nil {
		return nil
	}
	return &marked{err}
}

// Is reports whether err, or an error that it wraps, was marked by Mark.
func Is(err error) bool {
	_, ok := errors.AsType[*marked](err)
	return ok
}
