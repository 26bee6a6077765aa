// Package fswatch reports changes of files and directories, using the operating system's notifications.
//
// Notifications are hints. A network file system sends none for other machines' writes, and the system limits how many
// paths can be watched. A caller must therefore also poll.
package fswatch

import (
	"maps"
	"runtime"
	"slices"
	"sync"
	"time"
)

// Directories reports whether a directory may be watched on this system. With kqueue, that would open every file in it,
// which can exhaust the descriptors, and closing those files would release the process's locks on them.
const Directories = runtime.GOOS == "linux" || runtime.GOOS == "windows"

// Available reports whether the calling goroutine may use a Watcher. It may not in a bubble of testing/synctest, whose
// clock would stand still while a goroutine waits for notifications. Only that clock has no monotonic reading.
func Available() bool {
	now := time.Now()
	return now != now.Round(0) // Equal would ignore the monotonic reading
}

// maxPending is the number of changed paths that a Watcher remembers.
const maxPending = 1024

// Watcher collects the changes of some files, and of the entries of some directories. One goroutine uses it.
type Watcher struct {
	changed chan struct{}
	watched map[string]*watch // by the path that Watch was given

	mu      sync.Mutex // guards the fields below; no other lock is taken under it
	pending map[string]bool
	missed  bool
	muted   map[string]bool // by path: whether it has been written since it was muted
}

// New returns a Watcher that watches nothing yet.
func New() *Watcher {
	return &Watcher{
		changed: make(chan struct{}, 1), watched: map[string]*watch{}, pending: map[string]bool{}, muted: map[string]bool{},
	}
}

// Watch replaces the set of watched paths. It follows symbolic links, and skips paths that do not exist. A path that has
// come to name another file is watched again.
//
// added reports that a watch has begun, so the caller must look for changes that preceded it. After an error, the other
// paths are still watched.
func (w *Watcher) Watch(paths []string) (added bool, err error) { return shared.update(w, paths) }

// Changed receives a value when Take may have something to return.
func (w *Watcher) Changed() <-chan struct{} { return w.changed }

// Take returns the paths that have changed since the last call, in order. They begin with a path as Watch was given it.
// missed reports that other paths may have changed too.
func (w *Watcher) Take() (paths []string, missed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	paths, missed = slices.Sorted(maps.Keys(w.pending)), w.missed
	clear(w.pending)
	w.missed = false
	return paths, missed
}

// Mute holds back the reports of writes to some paths until unmute is called, which makes frequent writes cheap. The
// paths are as Take returns them. Any goroutine may call it.
func (w *Watcher) Mute(paths []string) (unmute func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, path := range paths {
		if _, isMuted := w.muted[path]; !isMuted {
			w.muted[path] = false
		}
	}
	return func() {
		for _, path := range paths {
			w.mu.Lock()
			isWritten := w.muted[path]
			delete(w.muted, path)
			w.mu.Unlock()
			if isWritten {
				w.report(path)
			}
		}
	}
}

// holdsBack reports whether a path is muted, and then records that it has been written.
func (w *Watcher) holdsBack(path string) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	_, isMuted := w.muted[path]
	if isMuted {
		w.muted[path] = true
	}
	return isMuted
}

// Close ends all watches.
func (w *Watcher) Close() {
	_, _ = w.Watch(nil) // only adding a watch can fail
}

// report records that a path has changed or, if it is empty, that any may have.
func (w *Watcher) report(path string) {
	w.mu.Lock()
	switch {
	case w.pending[path]:
	case path == "" || len(w.pending) == maxPending:
		w.missed = true
	default:
		w.pending[path] = true
	}
	w.mu.Unlock()
	select {
	case w.changed <- struct{}{}:
	default:
	}
}
