package filesink

import (
	"context"
	"fmt"
	"io"
	"path/filepath"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
)

// place is a directory or a prefix in a bucket. Names are relative to it, with slashes. Methods return fs.ErrNotExist
// for a missing name.
type place interface {
	// ready creates what must exist before anything is written to the directory hidden.
	ready(ctx context.Context, hidden string) error
	// names lists the files of a directory in order, or none if it does not exist.
	names(ctx context.Context, folder string) ([]string, error)
	open(ctx context.Context, name string) (io.ReadCloser, error)
	has(ctx context.Context, name string) (bool, error)
	// create writes a small file atomically and durably, or returns fs.ErrExist. aside names its temporary file.
	create(ctx context.Context, name, aside string, b []byte) error
	// write durably writes an unpublished file, replacing any existing one.
	write(ctx context.Context, name string, content func(io.Writer) error) error
	// publish moves staged files to their final names. It returns the moves whose staged file no longer exists, which
	// normally means that the file was published earlier.
	publish(ctx context.Context, moves []move) (gone []move, err error)
	remove(ctx context.Context, name string) error
	close() error
	// String names the place in messages: "folder x".
	String() string
}

// move holds the staged name and the final name of a file.
type move struct{ from, to string }

// placeOf returns the place for a path or a bucket URL. It checks that a bucket exists.
func placeOf(ctx context.Context, where string) (place, error) {
	if !bucket.IsURL(where) {
		return local(where), nil
	}
	b, prefix, err := bucket.Open(ctx, where)
	if err != nil {
		return nil, err
	}
	copier, ok := b.(bucket.Copier)
	if !ok {
		return nil, batch.NewError(batch.Permanent, batch.CodeConfiguration, "file sink", fmt.Errorf("%s: its driver cannot copy objects", b), "use a bucket of package connect/blob")
	}
	return newObjects(copier, prefix), nil
}

// within resolves a relative directory against base. It returns a URL or an absolute path unchanged.
func within(base, dir string) string {
	if dir == "" || filepath.IsAbs(dir) || bucket.IsURL(dir) {
		return dir
	}
	return filepath.Join(base, dir)
}
