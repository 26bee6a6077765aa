package backend

import (
	"context"
	"crypto/sha256"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/server"
)

// File is the file that a running pipeline was read from. It is safe for concurrent use.
type File struct {
	path string // absolute
	load func() (*plan.Plan, error)
	// restart replaces a reload while the pipeline is stopped after a failure. It is nil at any other time.
	restart atomic.Pointer[Restart]

	reloading sync.Mutex // held during a reload; taken before mu
	loading   sync.Mutex // held during load; a leaf

	mu       sync.Mutex // guards the fields below; held while the file is read
	running  Content    // that the running version was read from
	seen     Content    // as of info
	info     os.FileInfo
	progress string // of the reload in progress
	failure  *server.ErrorStatus
	// pending is what that reload applies, and cancel ends its fill. cancel is nil without a reload.
	pending Content
	cancel  context.CancelCauseFunc
}

// Content identifies what a file holds. It is zero for one that cannot be read.
type Content [sha256.Size]byte

// OpenFile notes what a file holds. Call it before the pipeline is read from there, so that an edit in between counts as a
// difference. load reads the pipeline again. OpenFile returns nil unless the path names a regular file.
func OpenFile(path string, load func() (*plan.Plan, error)) *File {
	abs, err := filepath.Abs(path)
	if info, serr := os.Stat(path); err != nil || serr != nil || !info.Mode().IsRegular() {
		return nil
	}
	f := &File{path: abs, load: load}
	f.running = f.Content()
	return f
}

// racyTime is for how long after a modification a further one may leave the file's size and time as they are.
const racyTime = 2 * time.Second

// Content returns what the file holds now. It reads the file only if that may have changed.
func (f *File) Content() Content {
	f.mu.Lock()
	defer f.mu.Unlock()
	info, err := os.Stat(f.path)
	if err != nil || !info.Mode().IsRegular() {
		return Content{}
	}
	if was := f.info; was != nil && os.SameFile(was, info) && was.Size() == info.Size() && was.ModTime().Equal(info.ModTime()) {
		return f.seen
	}
	settled := time.Since(info.ModTime()) > racyTime
	text, err := os.ReadFile(f.path)
	if err != nil {
		return Content{}
	}
	f.seen, f.info = sha256.Sum256(text), nil
	if settled {
		f.info = info
	}
	return f.seen
}

// Running returns what the file held when the running version was read from it.
func (f *File) Running() Content {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.running
}

// status compares the file with the running version, and describes any reload. It returns nil if f is nil.
func (f *File) status() *server.FileStatus {
	if f == nil {
		return nil
	}
	now := f.Content()
	f.mu.Lock()
	defer f.mu.Unlock()
	st := &server.FileStatus{Path: f.path, Differs: now != f.running, Reloading: f.progress}
	if st.Differs {
		st.Error = f.failure
	}
	return st
}

func (f *File) setProgress(text string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress = text
}

// read reads the pipeline again.
func (f *File) read() (*plan.Plan, error) {
	f.loading.Lock()
	defer f.loading.Unlock()
	return f.load()
}

// beginReload notes the start of a reload of some content, which Supersede can cancel.
func (f *File) beginReload(content Content, cancel context.CancelCauseFunc) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.pending, f.cancel = content, cancel
}

var errSuperseded = errors.New("it was cancelled by a reload of another version of the file")

// Supersede cancels the reload in progress if the file has changed since. A file with a mistake cancels nothing, because
// a fill may have taken long.
func (f *File) Supersede() {
	f.mu.Lock()
	pending, cancel := f.pending, f.cancel
	f.mu.Unlock()
	if cancel == nil || pending == f.Content() {
		return
	}
	if _, err := f.read(); err == nil {
		cancel(batch.NewError(batch.Permanent, batch.CodeConfiguration, "reload", errSuperseded, ""))
	}
}

// reloaded notes the end of a reload of some content. adopted says that the run now has that version.
func (f *File) reloaded(content Content, adopted bool, err error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.progress, f.failure = "", nil
	f.cancel = nil
	if adopted {
		f.running = content
	}
	if err != nil && !errors.Is(err, errSuperseded) {
		f.failure = server.ErrorStatusOf(err, time.Now())
	}
}
