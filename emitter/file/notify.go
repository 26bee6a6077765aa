package file

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/tridentd/tridentd/internal/base/fswatch"
	"github.com/tridentd/tridentd/internal/base/sorting"
)

// Notifications serve only to read records before the next poll. They arrive while a writer is still at work, so only
// the polls decide that a file is gone or has shrunk, that a compressed file is complete, or that an incomplete record
// is overdue. Likewise, only the polls report errors from listing the files.

// maxWatches is how many files, and how many directories, a source watches. It prefers the most recently modified.
const maxWatches = 128

// notifier acts on the operating system's notifications for one emitter. The poller's goroutine uses it.
type notifier struct {
	e        *Emitter
	watcher  *fswatch.Watcher
	schedule *schedule
	timer    *time.Timer

	enabled  bool
	patterns [][]string        // for each of the source's paths: its ancestors' patterns, and then its own
	links    map[string]linked // by path, for the files of the last listing
	warned   bool
}

// linked caches whether a path is a symbolic link. It is valid while the path refers to the file that info describes.
type linked struct {
	info os.FileInfo
	is   bool
}

func newNotifier(e *Emitter) *notifier {
	n := &notifier{
		e: e, watcher: fswatch.New(), schedule: newSchedule(), timer: time.NewTimer(0),
		enabled: e.source.notify && fswatch.Available(),
	}
	for _, glob := range e.source.globs {
		if isDataDirectory(e.source.tree, e.dir, glob) {
			glob = filepath.Join(glob, "*", "*", "*") // such as day, hour and file; what is deeper waits for a poll
		}
		n.patterns = append(n.patterns, ancestry(patternOf(e.dir, glob)))
	}
	if n.enabled {
		n.schedule.wantListing(time.Now().Add(-settleTime))
	}
	return n
}

// ancestry returns the ancestors of a path from the root down, and then the path.
func ancestry(path string) []string {
	if parent := filepath.Dir(path); parent != path {
		return append(ancestry(parent), path)
	}
	return []string{path}
}

func (n *notifier) close() {
	n.timer.Stop()
	n.watcher.Close()
}

// changed receives a value at the first notification since the last check.
func (n *notifier) changed() <-chan struct{} {
	if n.schedule.notified {
		return nil
	}
	return n.watcher.Changed()
}

// act runs the checks and listings that are due, and sets the timer for the next one.
func (n *notifier) act() {
	for {
		at, listing, ok := n.schedule.due()
		now := time.Now()
		switch {
		case !ok:
			return
		case at.After(now):
			n.timer.Reset(at.Sub(now))
			return
		case listing:
			files := n.e.listNotified()
			n.schedule.listed(now, time.Now())
			n.watch(files)
		default:
			n.check(now)
			n.schedule.checked(now, time.Now())
		}
	}
}

// check wakes the notified files that have grown, and requests a listing if new files may have appeared.
func (n *notifier) check(now time.Time) {
	paths, missed := n.watcher.Take()
	others := n.e.wakeGrownAmong(paths, n.rest)
	if missed || slices.ContainsFunc(others, n.concerns) {
		n.schedule.wantListing(now)
	}
}

// concerns reports whether a path may be a file of the source, or a directory that leads to one.
func (n *notifier) concerns(path string) bool {
	matches := func(pattern string) bool {
		ok, _ := filepath.Match(pattern, path) // Open has checked the patterns
		return ok || pattern == path
	}
	return !temporary(path) && slices.ContainsFunc(n.patterns, func(ps []string) bool { return slices.ContainsFunc(ps, matches) })
}

// temporary reports whether a file has a name that writers use until they rename it.
func temporary(path string) bool {
	return slices.Contains([]string{".tmp", ".temp", ".part", ".partial", ".crdownload"}, strings.ToLower(filepath.Ext(path)))
}

// watch updates the watched files and directories after a listing.
func (n *notifier) watch(files []found) {
	if !n.enabled {
		return
	}
	added, err := n.watcher.Watch(slices.Concat(n.directories(files), n.singleFiles(files)))
	if added {
		n.schedule.wantListing(time.Now())
	}
	if err != nil && !n.warned {
		n.warned = true
		n.e.log.Warn("some files cannot be watched, so their changes are noticed only once a second", "error", err,
			"remedy", "allow the process to read their directories; on Linux, also check the limits in /proc/sys/fs/inotify")
	}
}

// singleFiles returns the files that need a watch of their own.
func (n *notifier) singleFiles(files []found) []string {
	var single []found
	links := make(map[string]linked, len(files))
	for _, file := range files {
		if file.info == nil || !file.info.Mode().IsRegular() {
			continue
		}
		link, known := n.links[file.path]
		if !known || !os.SameFile(link.info, file.info) {
			info, err := os.Lstat(file.path)
			link = linked{file.info, err == nil && info.Mode()&os.ModeSymlink != 0}
		}
		links[file.path] = link
		if !fswatch.Directories || link.is || n.needsNoDirectory(file) {
			single = append(single, file)
		}
	}
	n.links = links
	return mostRecent(single)
}

// needsNoDirectory reports whether it is enough to watch the file itself, without its directory.
func (n *notifier) needsNoDirectory(file found) bool {
	return file.named && file.info != nil && !n.e.rotates()
}

// directories returns the directories in which a file of the source, or a directory that leads to one, may appear.
func (n *notifier) directories(files []found) []string {
	if !fswatch.Directories {
		return nil
	}
	present := map[string]bool{}
	for _, file := range files {
		if n.needsNoDirectory(file) {
			present[file.path] = true
		}
	}
	var fixed []string
	var matched []found
	for i, patterns := range n.patterns {
		if present[resolve(n.e.dir, n.e.source.globs[i])] {
			continue
		}
		for _, pattern := range slices.Backward(patterns[:len(patterns)-1]) {
			dirs := matchDirectories(pattern)
			if len(dirs) == 1 && !hasWildcard(pattern) { // the nearest existing ancestor without wildcards
				fixed = append(fixed, dirs[0].path)
				break
			}
			matched = append(matched, dirs...)
		}
	}
	return append(fixed, mostRecent(matched)...)
}

// hasWildcard reports whether a pattern can match more than one path.
func hasWildcard(pattern string) bool {
	for i := 0; i < len(pattern); i++ {
		if pattern[i] == '\\' && filepath.Separator != '\\' {
			i++
		} else if strings.IndexByte(meta, pattern[i]) >= 0 {
			return true
		}
	}
	return false
}

// matchDirectories returns the directories that match a pattern.
func matchDirectories(pattern string) []found {
	paths, _ := filepath.Glob(pattern) // Open has checked the patterns
	var dirs []found
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil && info.IsDir() {
			dirs = append(dirs, found{location: location{path: path}, info: info})
		}
	}
	return dirs
}

// mostRecent returns the paths of at most maxWatches files. It reorders them.
func mostRecent(files []found) []string {
	sorting.Sort(files, func(a, b found) int {
		if order := b.info.ModTime().Compare(a.info.ModTime()); order != 0 {
			return order
		}
		return strings.Compare(a.path, b.path)
	})
	paths := make([]string, min(len(files), maxWatches))
	for i := range paths {
		paths[i] = files[i].path
	}
	return paths
}

// listNotified adds the files that have appeared and wakes those that have grown. It returns all files.
func (e *Emitter) listNotified() []found {
	files, _, _ := e.look(whenNotified) // the next poll reports an error that lasts
	infos := infosByPath(files)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range e.order {
		e.wakeGrown(f, infos[f.path])
	}
	return files
}

// wakeGrownAmong wakes the files at the given paths, which are sorted, if they have grown. It returns the paths that are
// not those of a file that is being read, or that now name another file. then is as for gather.
func (e *Emitter) wakeGrownAmong(paths []string, then func()) (others []string) {
	known := make([]*partition, len(paths))
	e.mu.Lock()
	for _, f := range e.order {
		if i, ok := slices.BinarySearch(paths, f.path); ok && !f.gone {
			known[i] = f
		}
	}
	e.mu.Unlock()
	for i, f := range known {
		if f == nil {
			others = append(others, paths[i])
			continue
		}
		info, _ := os.Stat(paths[i]) // nil if it is gone
		e.mu.Lock()
		same := info != nil && (f.info == nil || os.SameFile(info, f.info) && info.Size() >= f.info.Size())
		if same {
			e.gather(then)
			e.noteGrowth(f, info)
			e.wakeGrown(f, info)
		} else {
			others = append(others, paths[i])
		}
		e.mu.Unlock()
	}
	return others
}

// gatherTime is the delay between a notification and the signal on Ready. The workers read the records meanwhile.
const gatherTime = 2 * time.Millisecond

// gather holds back the emitter's signals for a moment. A writer often appends several pieces, or to the files of
// several sources. They then share a batch, instead of each starting its own. then is called after the signal.
func (e *Emitter) gather(then func()) {
	if !e.gathering.CompareAndSwap(false, true) {
		return
	}
	time.AfterFunc(gatherTime, func() { // clock: only the choice of ranges depends on it, and the ledger records those
		e.gathering.Store(false)
		e.signal()
		then()
	})
}

// wakeGrown queues an uncompressed file for reading if it has grown. info may be nil. The caller holds e.mu.
func (e *Emitter) wakeGrown(f *partition, info os.FileInfo) {
	if info == nil || f.gone || f.complete || f.failed != nil || f.info != nil && info.Size() <= f.info.Size() {
		return
	}
	if f.info != nil { // otherwise it has not been read yet, and there is no size to compare with
		f.quiet, f.active = 0, true
	}
	if f.ended {
		e.wake(f)
	} else {
		f.grownTo = info.Size() // a worker may have found the end already, and not yet have reported it
	}
}
