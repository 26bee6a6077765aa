// Package usage marks errors that the caller must fix by changing the request or the configuration. Commands exit with
// status 2 for them.
package usage

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

type marked struct{ error }

func (m *marked) Unwrap() error { return m.error }

// Wrap marks err as a usage error without changing its message. It returns nil for nil.
func Wrap(err error) error {
	if err == nil {
		return nil
	}
	return &marked{err}
}

// Errorf is like phrase.Errorf, and marks the result.
func Errorf(format string, args ...any) error { return &marked{phrase.Errorf(format, args...)} }

// IfConfiguration marks err if it is a permanent configuration error, and otherwise returns it unchanged.
func IfConfiguration(err error) error {
	if batch.KindOf(err) == batch.Permanent && batch.CodeOf(err) == batch.CodeConfiguration {
		return &marked{err}
	}
	return err
}

// Is reports whether err, or an error that it wraps, is marked.
func Is(err error) bool {
	_, ok := errors.AsType[*marked](err)
	return ok
}
