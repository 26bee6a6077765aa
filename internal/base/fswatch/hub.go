package fswatch

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/fsnotify/fsnotify"
)

// shared serves all Watchers, because Linux gives a user only 128 queues of notifications by default.
var shared = hub{watches: map[string]*watch{}}

// hub owns one queue of the operating system, while anything is watched.
type hub struct {
	// updating is held while watches are added or removed, and before mu. On Windows, those calls wait until pending
	// events have been received, so dispatch must never take it.
	updating sync.Mutex
	queue    *fsnotify.Watcher

	mu      sync.Mutex        // guards watches, and the fields of each
	watches map[string]*watch // by path
}

// watch is a watched file or directory.
type watch struct {
	path        string      // absolute, and without symbolic links
	info        os.FileInfo // describes the watched file; nil if the system may have ended the watch
	subscribers map[subscriber]bool
}

// subscriber is a Watcher, with its name for a watched path.
type subscriber struct {
	watcher *Watcher
	name    string
}

// update implements Watcher.Watch.
func (h *hub) update(w *Watcher, names []string) (added bool, failed error) {
	infos := make(map[string]os.FileInfo, len(names))
	for _, name := range names {
		if info, err := os.Stat(name); err == nil {
			infos[name] = info
		}
	}
	h.updating.Lock()
	defer h.updating.Unlock()
	for name, at := range w.watched {
		if !h.covers(at, infos[name]) {
			h.unsubscribe(subscriber{w, name})
		}
	}
	for _, name := range names {
		if infos[name] == nil || w.watched[name] != nil {
			continue
		}
		switch err := h.subscribe(subscriber{w, name}, infos[name]); {
		case err == nil:
			added = true
		case !errors.Is(err, fs.ErrNotExist):
			failed = cmp.Or(failed, fmt.Errorf("watching %s: %w", name, err))
		}
	}
	if h.queue != nil && len(h.watches) == 0 {
		go h.queue.Close() //nolint:errcheck // nothing is lost; Linux takes milliseconds to close a queue
		h.queue = nil
	}
	return added, failed
}

// covers reports whether a watch is in effect for a file.
func (h *hub) covers(at *watch, info os.FileInfo) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return at.info != nil && info != nil && os.SameFile(at.info, info)
}

func (h *hub) subscribe(s subscriber, info os.FileInfo) error {
	// The system reports the events of a file under one name, even if the file is watched under several names.
	path, err := filepath.Abs(s.name)
	if err != nil {
		return err
	}
	if path, err = filepath.EvalSymlinks(path); err != nil {
		return err
	}
	if h.queue == nil {
		if h.queue, err = fsnotify.NewWatcher(); err != nil {
			return err
		}
		go h.dispatch(h.queue)
	}

	h.mu.Lock()
	at := h.watches[path]
	if at == nil {
		at = &watch{path: path, subscribers: map[subscriber]bool{}}
		h.watches[path] = at
	}
	at.subscribers[s] = true
	h.mu.Unlock()
	s.watcher.watched[s.name] = at
	if h.covers(at, info) {
		return nil
	}

	_ = h.queue.Remove(path) // there may be a watch of the file that had this path before
	h.setInfo(at, info)
	if err := h.queue.Add(path); err != nil {
		h.setInfo(at, nil)
		h.unsubscribe(s)
		return err
	}
	return nil
}

func (h *hub) setInfo(at *watch, info os.FileInfo) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at.info = info
}

func (h *hub) unsubscribe(s subscriber) {
	at := s.watcher.watched[s.name]
	delete(s.watcher.watched, s.name)
	h.mu.Lock()
	delete(at.subscribers, s)
	unused := len(at.subscribers) == 0
	if unused {
		delete(h.watches, at.path)
	}
	h.mu.Unlock()
	if unused {
		_ = h.queue.Remove(at.path) // the system has ended the watch if the file is gone
	}
}

// After each eventsPerPause events, dispatch waits until pause has passed since the first of them. That bounds what a
// busy directory costs. It also waits after an event that is muted. Meanwhile the system merges repeated events, or drops
// them and reports an overflow.
const (
	eventsPerPause = 128
	pause          = 10 * time.Millisecond
)

// dispatch passes events to the subscribers until the queue is closed.
func (h *hub) dispatch(queue *fsnotify.Watcher) {
	for {
		began := time.Now()
		for events, isMuted := 0, false; events < eventsPerPause && !isMuted; events++ {
			select {
			case event, open := <-queue.Events:
				if !open {
					return
				}
				isMuted = h.deliver(event)
			case _, open := <-queue.Errors:
				if !open {
					return
				}
				h.overflowed()
			}
		}
		time.Sleep(pause - time.Since(began))
	}
}

// deliver reports an event to those who watch its path or its directory. isMuted says that one of them has muted
// it, and that none has been notified.
func (h *hub) deliver(event fsnotify.Event) (isMuted bool) {
	path := filepath.Clean(event.Name)
	isReported := false
	report := func(w *Watcher, name string) {
		if event.Op == fsnotify.Write && w.holdsBack(name) {
			isMuted = true
			return
		}
		isReported = true
		w.report(name)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if at := h.watches[path]; at != nil {
		if event.Has(fsnotify.Remove) || event.Has(fsnotify.Rename) {
			at.info = nil // a new file may get the same inode number
		}
		for s := range at.subscribers {
			report(s.watcher, s.name)
		}
	}
	if at := h.watches[filepath.Dir(path)]; at != nil {
		for s := range at.subscribers {
			report(s.watcher, filepath.Join(s.name, filepath.Base(path)))
		}
	}
	return isMuted && !isReported
}

// overflowed handles the loss of events, which may have included the end of any watch.
func (h *hub) overflowed() {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, at := range h.watches {
		at.info = nil
		for s := range at.subscribers {
			s.watcher.report("")
		}
	}
}
