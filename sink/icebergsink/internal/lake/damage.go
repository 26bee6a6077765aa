package lake

import (
	"errors"

	"github.com/tridentd/tridentd/internal/client/catalogs"
	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// damageError reports a missing or corrupt file. It matches parquetrow.ErrUnreadable.
type damageError struct{ cause error }

func (e damageError) Error() string      { return "it is missing or corrupt: " + e.cause.Error() }
func (damageError) Is(target error) bool { return target == parquetrow.ErrUnreadable }

// classify turns the error of a decoder into a damageError, unless it has another known cause.
func classify(storage *catalogs.Watched, err error) error {
	if err == nil || storage.Failure() != nil || errors.Is(err, parquetrow.ErrUnreadable) {
		return err
	}
	return damageError{err}
}

// explained makes the error for an unreadable file permanent.
func (t *Table) explained(err error) error {
	switch {
	case errors.As(err, new(damageError)):
		return t.Refusal("restore the file, or drop the table and reset the sink", "cannot be updated: %w", err)
	case errors.Is(err, parquetrow.ErrUnreadable):
		return t.Refusal(rewriteRemedy, "cannot be updated: %w", err)
	}
	return err
}
