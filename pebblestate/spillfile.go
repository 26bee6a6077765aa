package pebblestate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/spill"
)

const (
	// spillPrefix begins the names of temporary files in the data directory.
	spillPrefix = "spill-"
	// spillCheckBytes is how much is written to such a file between two checks of the free space.
	spillCheckBytes = 512 << 10
	// slowRemovalBytes is the file size from which the system takes tens of milliseconds to free all files of a batch.
	slowRemovalBytes = 256 << 20 / spill.MaxFiles
	// minSparseBytes is the file size from which freeing parts of it is worth the system calls.
	minSparseBytes = 8 << 20
)

// SpillFile is a temporary file for data that a batch cannot keep in memory. Where the system allows, it is unlinked as
// soon as it is open, so that a killed process leaves nothing behind. Otherwise Open removes leftover files.
type SpillFile struct {
	file    vfs.File
	opts    *Options
	path    string // empty once it has been removed
	written int64
	checked int64 // the file size up to which the free space has been checked
}

var (
	_ io.ReaderAt      = (*SpillFile)(nil)
	_ spill.SparseFile = (*SpillFile)(nil)
)

// NewSpillFile creates an empty file on the device of the database, or with Options.ReadOnly in the system's temporary
// directory. It stays usable after the database is closed.
func (db *DB) NewSpillFile() (*SpillFile, error) {
	if db.hosting != nil {
		return NewFillFile(db)
	}
	return newSpillFile(&db.opts)
}

// NewFillFile is DB.NewSpillFile for work that runs concurrently with batches. It leaves more space, so that it fails
// before their commits do.
func NewFillFile(db *DB) (*SpillFile, error) {
	o := db.rowStore().opts
	o.MinFreeBytes *= 2
	return newSpillFile(&o)
}

func newSpillFile(o *Options) (*SpillFile, error) {
	if o.ReadOnly {
		o = &Options{FS: vfs.Default, Dir: os.TempDir(), MinFreeBytes: o.MinFreeBytes}
	}
	f := &SpillFile{opts: o, path: o.FS.PathJoin(o.Dir, fmt.Sprintf("%s%016x", spillPrefix, random()))}
	var err error
	if f.file, err = o.FS.Create(f.path, vfs.WriteCategoryUnspecified); err != nil {
		return nil, f.failure(err)
	}
	if o.FS.Remove(f.path) == nil {
		f.path = ""
	}
	return f, nil
}

// Write appends to the file. It leaves Options.MinFreeBytes of the device to the database.
func (f *SpillFile) Write(b []byte) (int, error) {
	if end := f.written + int64(len(b)); end > f.checked {
		const unchecked = spill.MaxFiles * spillCheckBytes // the other files of the batch grow too
		if checkFree(f.opts, int64(len(b))+unchecked) != nil {
			return 0, f.full(errors.New("too little space is left"))
		}
		f.checked = end + spillCheckBytes
	}
	n, err := f.file.Write(b)
	f.written += int64(n)
	return n, f.failure(err)
}

// ReadAt implements io.ReaderAt.
func (f *SpillFile) ReadAt(b []byte, offset int64) (int, error) { return f.file.ReadAt(b, offset) }

// Free says that a range will not be read again. A large file returns its disk space at once, if the system supports
// that. Free must not be concurrent with Write or Close.
func (f *SpillFile) Free(offset, size int64) {
	if fd := f.file.Fd(); fd != vfs.InvalidFd && f.written >= minSparseBytes {
		_ = platform.PunchHole(fd, offset, size) // otherwise Close returns the space
	}
}

// Close removes the file. A large one is freed in the background, so that the next batch need not wait, unless that batch
// may need the space of all such files.
func (f *SpillFile) Close() error {
	isSlow := f.path == "" && f.written >= slowRemovalBytes
	if isSlow && checkFree(f.opts, spill.MaxFiles*f.written) == nil {
		go func() { _ = f.file.Close() }() // it has no name, and its content is no longer needed
		return nil
	}
	err := f.file.Close()
	if f.path != "" {
		err = errors.Join(err, f.opts.FS.Remove(f.path))
	}
	return err
}

func (f *SpillFile) failure(err error) error {
	if err != nil && platform.IsDiskFull(err) {
		return f.full(err)
	}
	return err
}

func (f *SpillFile) full(cause error) error {
	return batch.NewError(batch.Permanent, batch.CodeStoreFull, "spill",
		fmt.Errorf("the batch does not fit in memory, and the device of %s is full after %d bytes in a temporary file: %w",
			f.opts.Dir, f.written, cause), remedyFull)
}

// removeTemporary removes the spill files and the staged tables that a crash has left.
func (db *DB) removeTemporary() error {
	fsys := db.opts.FS
	for _, in := range [...]struct{ dir, prefix string }{{db.opts.Dir, spillPrefix}, {db.pebbleDir(), stagedPrefix}} {
		names, err := fsys.List(in.dir)
		if err != nil {
			return err
		}
		for _, name := range names {
			if !strings.HasPrefix(name, in.prefix) {
				continue
			}
			// A spill file may belong to a batch of this process, on a system that cannot remove an open file.
			if err := fsys.RemoveAll(fsys.PathJoin(in.dir, name)); err != nil && in.prefix != spillPrefix {
				return err
			}
		}
	}
	return nil
}
