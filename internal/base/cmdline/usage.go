package cmdline

import (
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// usageError is an error that the caller must fix by changing the request or the configuration. Commands exit with
// status 2 for it.
type usageError struct{ error }

func (m *usageError) Unwrap() error { return m.error }

// UsageError marks err as a usage error without changing its message. It returns nil for nil.
func UsageError(err error) error {
	if err == nil {
		return nil
	}
	return &usageError{err}
}

// UsageErrorf is like phrase.Errorf, and marks the result.
func UsageErrorf(format string, args ...any) error {
	return &usageError{phrase.Errorf(format, args...)}
}

// UsageIfConfiguration marks err if it is a permanent configuration error, and otherwise returns it unchanged.
func UsageIfConfiguration(err error) error {
	if batch.KindOf(err) == batch.Permanent && batch.CodeOf(err) == batch.CodeConfiguration {
		return &usageError{err}
	}
	return err
}

// IsUsageError reports whether err, or an error that it wraps, is a usage error.
func IsUsageError(err error) bool {
	_, ok := errors.AsType[*usageError](err)
	return ok
}
