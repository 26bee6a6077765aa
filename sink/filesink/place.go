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
	// publish gives files that were written aside their names, and takes them away from where they were. What isn't there any more has
	// its name already, or had it until a reader took the file away: it is returned.
	publish(ctx context.Context, moves []move) (gone []move, err error)
	remove(ctx context.Context, name string) error
	close() error
	// String names the place in messages: "folder x".
	String() string
}

// move is a file that was written aside, and its name.
type move struct{ from, to string }

// placeOf finds the place that a path or a bucket's URL names. A bucket is asked whether it is there.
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

// within is a path as it is seen from base; a URL stays what it is.
func within(base, dir string) string {
	if dir == "" || filepath.IsAbs(dir) || bucket.IsURL(dir) {
		return dir
	}
	return filepath.Join(base, dir)
}
