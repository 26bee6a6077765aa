package lake

import (
	"errors"
	"io"
	"io/fs"

	iceio "github.com/apache/iceberg-go/io"

	"github.com/tridentd/tridentd/internal/format/parquetrow"
)

// damageError reports a missing or corrupt file. It matches parquetrow.ErrUnreadable.
type damageError struct{ cause error }

func (e damageError) Error() string      { return "it is missing or corrupt: " + e.cause.Error() }
func (damageError) Is(target error) bool { return target == parquetrow.ErrUnreadable }

// watchedFS notes whether the storage has failed. Decoders do not tell that from a corrupt file.
type watchedFS struct {
	iceio.IO
	hasFailed bool
}

func (w *watchedFS) Open(location string) (iceio.File, error) {
	file, err := w.IO.Open(location)
	if err != nil {
		return nil, w.note(err)
	}
	return watchedFile{file, w}, nil
}

func (w *watchedFS) note(err error) error {
	isEnd := err == io.EOF //nolint:errorlint // a wrapped one comes from a broken connection
	if err != nil && !isEnd && !errors.Is(err, fs.ErrNotExist) {
		w.hasFailed = true
	}
	return err
}

// classify turns the error of a decoder into a damageError, unless it has another known cause.
func (w *watchedFS) classify(err error) error {
	if err == nil || w.hasFailed || errors.Is(err, parquetrow.ErrUnreadable) {
		return err
	}
	return damageError{err}
}

type watchedFile struct {
	iceio.File
	fs *watchedFS
}

func (f watchedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	return n, f.fs.note(err)
}

func (f watchedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	return n, f.fs.note(err)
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
