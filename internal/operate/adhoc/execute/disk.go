package execute

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"sync"
	"sync/atomic"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/platform"
	"github.com/tridentd/tridentd/internal/base/scratch"
)

const (
	// maxDisk limits the temporary files of all queries together.
	maxDisk = 4 << 30
	// inMemory is the size up to which a temporary file is not created.
	inMemory = 256 << 10
)

// ErrDisk is wrapped by the error of a query whose temporary files have become too large.
var ErrDisk = pgerror.New(pgerror.DiskFull, "disk space that queries may use")

// disk accounts for the temporary files of all queries. They take at most half of the space that would be free without
// them, so that the store can still commit.
type disk struct {
	dir   string
	limit int64
	used  atomic.Int64
}

// allowed returns how large the files may be now.
func (d *disk) allowed() int64 {
	free, _, err := platform.DiskSpace(cmp.Or(d.dir, os.TempDir()))
	if err != nil {
		return d.limit
	}
	return min(d.limit, (int64(free)+d.used.Load())/2)
}

// tempFile is a spill.File that stays in memory while it is small.
type tempFile struct {
	disk *disk

	mu      sync.Mutex // guards the rest; a leaf
	head    []byte     // the content, until there is a file
	file    *os.File
	name    string // of the file, if it could not be removed while it is open
	size    int64  // of the file
	allowed int64  // disk.allowed when the file was created
}

// Write implements io.Writer.
func (f *tempFile) Write(b []byte) (n int, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		if len(f.head)+len(b) <= inMemory {
			f.head = append(f.head, b...)
			return len(b), nil
		}
		if f.file, err = scratch.CreateFile(f.disk.dir, "query-"); err != nil {
			return 0, diskError(err)
		}
		f.allowed = f.disk.allowed()
		if os.Remove(f.file.Name()) != nil {
			f.name = f.file.Name()
		}
		if _, err := f.extend(f.head); err != nil {
			return 0, err
		}
		f.head = nil
	}
	return f.extend(b)
}

func (f *tempFile) extend(b []byte) (int, error) {
	f.size += int64(len(b))
	if f.disk.used.Add(int64(len(b))) > f.allowed {
		return 0, Invalid(fmt.Errorf("the query does not fit in the %d MiB of %w", f.allowed>>20, ErrDisk),
			"select fewer rows or columns, or retry when other queries have ended")
	}
	n, err := f.file.Write(b)
	if err != nil {
		return n, diskError(err)
	}
	return n, nil
}

func diskError(err error) error {
	return Invalid(pgerror.Errorf(pgerror.IOError,
		"the query does not fit in memory, and its temporary file fails: %w", err),
		"select fewer rows or columns, or check the device")
}

// ReadAt implements io.ReaderAt.
func (f *tempFile) ReadAt(b []byte, offset int64) (int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return bytes.NewReader(f.head).ReadAt(b, offset)
	}
	return f.file.ReadAt(b, offset)
}

// Close implements io.Closer.
func (f *tempFile) Close() (err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.file == nil {
		return nil
	}
	f.disk.used.Add(-f.size)
	err = f.file.Close()
	if f.name != "" {
		err = errors.Join(err, os.Remove(f.name))
	}
	return err
}
