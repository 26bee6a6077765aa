package catalogs

import (
	"errors"
	"io"
	"io/fs"
	"sync/atomic"

	iceio "github.com/apache/iceberg-go/io"
)

// Watched is a file system that notes whether the storage has failed. Decoders do not tell that from a corrupt file.
type Watched struct {
	iceio.IO
	failure atomic.Pointer[error]
}

// Failure returns the first error other than a missing file or its end, or nil.
func (w *Watched) Failure() error {
	if err := w.failure.Load(); err != nil {
		return localFailure(*err)
	}
	return nil
}

// Open implements iceio.IO.
func (w *Watched) Open(location string) (iceio.File, error) {
	file, err := w.IO.Open(location)
	if err != nil {
		return nil, w.note(err)
	}
	return watchedFile{file, w}, nil
}

func (w *Watched) note(err error) error {
	isEnd := err == io.EOF //nolint:errorlint // a wrapped one comes from a broken connection
	if err != nil && !isEnd && !errors.Is(err, fs.ErrNotExist) {
		w.failure.CompareAndSwap(nil, new(err))
	}
	return err
}

type watchedFile struct {
	iceio.File
	fs *Watched
}

func (f watchedFile) Read(p []byte) (int, error) {
	n, err := f.File.Read(p)
	return n, f.fs.note(err)
}

func (f watchedFile) ReadAt(p []byte, offset int64) (int, error) {
	n, err := f.File.ReadAt(p, offset)
	return n, f.fs.note(err)
}
