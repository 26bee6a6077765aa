package pebblestate

import (
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/tridentd/tridentd/internal/base/platform"
)

// errFenced is returned when an abandoned handle tries to change its directory.
var errFenced = errors.New("the database handle has been abandoned")

// fence is the file system that Pebble uses.
//
// Closing it waits for the modifications in progress, and it rejects all later ones. A handle with an unknown outcome,
// whose background work may never end, therefore cannot touch a directory that a new handle is using.
//
// Pebble cannot handle a failed write to its log or MANIFEST: it calls Fatalf, or panics with its mutexes in an
// inconsistent state, which kills the process. An armed fence hides such failures from Pebble: it reports them and
// parks the goroutine permanently. The handle becomes unusable, but the pipeline shuts down gracefully.
//
// The DB holds the directory's lock, which outlives Pebble's handles, so Lock gives Pebble a no-op lock.
type fence struct {
	vfs.FS
	dir    string                 // Pebble's directory; failures in any other are not fatal
	fail   func(error)            // called with each fatal error
	armed  atomic.Bool            // Pebble has been opened
	down   atomic.Bool            // the fence is closed; set while changing is held
	full   atomic.Pointer[string] // the first file whose write found no space
	once   sync.Once
	parked chan struct{} // closed when a goroutine is parked
	// reserve is the free space that commits leave on the device: Options.MinFreeBytes.
	reserve int64
	// changing is held for reading during each modification, and for writing by close.
	changing sync.RWMutex
	// copying is the checkpoint that is being made, which is synced in the end rather than file by file.
	copying atomic.Pointer[pendingCopy]
	// hurried cancels each compaction when it creates its next SSTable. Pebble has no API for that, so Create returns
	// Pebble's own cancellation error.
	hurried atomic.Bool
}

// compactionOutput is Pebble's write category for the SSTables that compactions create.
const compactionOutput vfs.DiskWriteCategory = "pebble-compaction"

func newFence(o *Options, dir string, fail func(error)) *fence {
	return &fence{FS: o.FS, dir: dir, fail: fail, reserve: max(o.MinFreeBytes, 0), parked: make(chan struct{})}
}

// stagedPath names table n of a write that is to be ingested.
func (f *fence) stagedPath(n uint64) string {
	return f.PathJoin(f.dir, fmt.Sprintf("%s-%d.sst", stagedPrefix, n))
}

func (f *fence) isStaged(path string) bool {
	return f.PathDir(path) == f.dir && strings.HasPrefix(f.PathBase(path), stagedPrefix)
}

type noLock struct{}

func (noLock) Close() error { return nil }

func (f *fence) close() {
	f.changing.Lock()
	defer f.changing.Unlock()
	f.down.Store(true)
}

// modify runs op, or returns errFenced if the fence is closed. op must not call the fence.
func (f *fence) modify(op func() error) error {
	f.changing.RLock()
	defer f.changing.RUnlock()
	if f.down.Load() {
		return errFenced
	}
	return op()
}

// park reports err and doesn't return.
func (f *fence) park(err error) {
	f.fail(err)
	f.once.Do(func() { close(f.parked) })
	select {}
}

// note records the error of an operation on a file, and returns it. If Pebble could not handle the error, note parks
// the goroutine instead.
func (f *fence) note(name string, err error) error {
	if err == nil {
		return nil
	}
	if f.PathDir(name) != f.dir {
		return err
	}
	if platform.IsDiskFull(err) {
		f.full.CompareAndSwap(nil, &name)
	}
	if f.armed.Load() && f.vital(name) {
		f.park(fmt.Errorf("%s: %w", name, err))
	}
	if platform.IsDiskFull(err) {
		f.fail(err)
	}
	return err
}

// vital reports whether Pebble cannot continue without a file.
func (f *fence) vital(path string) bool {
	if f.PathDir(path) != f.dir {
		return false
	}
	name := f.PathBase(path)
	return strings.HasSuffix(name, ".log") || strings.HasPrefix(name, "MANIFEST-") || isMarker(name)
}

// copied reports whether a file is part of a copy in progress.
func (f *fence) copied(path string) bool {
	c := f.copying.Load()
	return c != nil && f.PathDir(path) == c.dir
}

func isMarker(name string) bool { return strings.HasPrefix(name, "marker.") }

// do is like modify, for an operation whose failure Pebble may be unable to handle.
func (f *fence) do(name string, op func() error) error {
	err := f.modify(op)
	if !errors.Is(err, errFenced) {
		return f.note(name, err)
	}
	if f.armed.Load() && f.vital(name) {
		select {} // like park, although the failure no longer matters
	}
	return err
}

func (f *fence) file(name string, open func() (vfs.File, error)) (vfs.File, error) {
	file := &fencedFile{fence: f, name: name}
	err := f.do(name, func() (err error) {
		file.File, err = open()
		return err
	})
	if err != nil {
		return nil, err
	}
	return file, nil
}

func (f *fence) Unwrap() vfs.FS { return f.FS }

func (f *fence) Lock(string) (io.Closer, error) { return noLock{}, nil }

// Create, like Remove, syncs the directory before a marker file changes. Pebble creates a MANIFEST, creates its marker
// and removes the old marker without syncing the directory in between. After a crash, a file system that reorders
// directory changes could otherwise keep a later step and lose an earlier one.
func (f *fence) Create(name string, c vfs.DiskWriteCategory) (vfs.File, error) {
	if c == compactionOutput && f.hurried.Load() {
		return nil, pebble.ErrCancelledCompaction
	}
	file, err := f.file(name, func() (vfs.File, error) {
		if isMarker(f.PathBase(name)) && !f.copied(name) {
			if err := syncDir(f.FS, f.PathDir(name)); err != nil {
				return nil, err
			}
		}
		return f.FS.Create(name, c)
	})
	if err == nil && f.PathDir(name) == f.dir && strings.HasSuffix(name, ".sst") {
		file = newTableFile(file) // wraps the fenced file, so that buffered writes are fenced too
	}
	return file, err
}

// Open drops Pebble's advice that a table is read at random, so that the kernel reads ahead in scans. See readahead.
func (f *fence) Open(name string, opts ...vfs.OpenOption) (vfs.File, error) {
	isRandom := func(o vfs.OpenOption) bool { return o == vfs.RandomReadsOption }
	return f.FS.Open(name, slices.DeleteFunc(slices.Clone(opts), isRandom)...)
}

// OpenDir opens a directory so that Pebble can sync it. The syncs of a checkpoint in progress are left to syncCopy.
func (f *fence) OpenDir(name string) (vfs.File, error) {
	d, err := f.FS.OpenDir(name)
	if c := f.copying.Load(); err == nil && c != nil && (name == c.dir || name == f.PathDir(c.dir)) {
		return unsynced{d}, nil
	}
	return d, err
}

// unsynced is a directory that is synced later.
type unsynced struct{ vfs.File }

func (unsynced) Sync() error { return nil }

func (f *fence) OpenReadWrite(name string, c vfs.DiskWriteCategory, opts ...vfs.OpenOption) (vfs.File, error) {
	return f.file(name, func() (vfs.File, error) { return f.FS.OpenReadWrite(name, c, opts...) })
}

func (f *fence) ReuseForWrite(oldname, newname string, c vfs.DiskWriteCategory) (vfs.File, error) {
	return f.file(newname, func() (vfs.File, error) { return f.FS.ReuseForWrite(oldname, newname, c) })
}

// Link creates a hard link, except that it renames a staged SSTable. Pebble would link that and then remove it, but not
// every file system has hard links.
func (f *fence) Link(oldname, newname string) error {
	if f.isStaged(oldname) {
		return f.Rename(oldname, newname)
	}
	err := f.do(newname, func() error { return f.FS.Link(oldname, newname) })
	if c := f.copying.Load(); err == nil && c != nil && f.PathDir(newname) == c.dir {
		c.linked[f.PathBase(newname)] = true
	}
	return err
}

func (f *fence) Remove(name string) error {
	if f.isStaged(name) {
		return nil // Link has moved it
	}
	return f.modify(func() error {
		if isMarker(f.PathBase(name)) && !f.copied(name) {
			if err := syncDir(f.FS, f.PathDir(name)); err != nil {
				return err
			}
		}
		return f.FS.Remove(name)
	})
}

func (f *fence) RemoveAll(name string) error {
	return f.modify(func() error { return f.FS.RemoveAll(name) })
}

func (f *fence) Rename(oldname, newname string) error {
	return f.do(newname, func() error { return f.FS.Rename(oldname, newname) })
}

func (f *fence) MkdirAll(dir string, perm os.FileMode) error {
	return f.do(dir, func() error { return f.FS.MkdirAll(dir, perm) })
}

// fencedFile is a file open for writing.
type fencedFile struct {
	vfs.File
	fence *fence
	name  string
}

func (f *fencedFile) Write(p []byte) (n int, err error) {
	err = f.fence.do(f.name, func() (err error) { n, err = f.File.Write(p); return err })
	return n, err
}

func (f *fencedFile) WriteAt(p []byte, off int64) (n int, err error) {
	err = f.fence.do(f.name, func() (err error) { n, err = f.File.WriteAt(p, off); return err })
	return n, err
}

// Preallocate does nothing on a device that is nearly full. Pebble preallocates more than a memtable for each log, which
// only makes syncs faster. That space must not come out of the reserve, or out of what the flush of the memtables needs.
// On a file system in memory, it would only waste that memory.
func (f *fencedFile) Preallocate(offset, length int64) error {
	if platform.InMemory(f.Fd()) {
		return nil
	}
	needed := f.fence.reserve + (1+MemTables)*length
	if usage, err := f.fence.GetDiskUsage(f.fence.dir); err == nil && usage.AvailBytes < uint64(needed) {
		return nil
	}
	return f.fence.modify(func() error { return f.File.Preallocate(offset, length) })
}

func (f *fencedFile) Sync() error {
	if f.fence.copied(f.name) {
		return nil
	}
	return f.fence.do(f.name, f.File.Sync)
}

func (f *fencedFile) SyncData() error {
	if f.fence.copied(f.name) {
		return nil
	}
	return f.fence.do(f.name, f.File.SyncData)
}

func (f *fencedFile) SyncTo(length int64) (full bool, err error) {
	err = f.fence.do(f.name, func() (err error) { full, err = f.File.SyncTo(length); return err })
	return full, err
}
