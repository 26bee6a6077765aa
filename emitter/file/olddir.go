package file

import (
	"context"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A log's rotated files may be moved to another directory, as with logrotate's olddir. When a generation disappears, the
// source looks for its content below and next to the log's directory, and where the operating system says that its file
// has gone. If it is found, the rotated files of that directory count like those next to the log.

// maxPinned limits the files that are held open in order to learn where they are moved.
const maxPinned = 32

// tracksOpenFiles is true where dirOfOpenFile works.
const tracksOpenFiles = runtime.GOOS == "linux"

// dirOfOpenFile returns the directory that an open file is in now, or was in when it was deleted. f may be nil.
func dirOfOpenFile(f *os.File) (dir string, isKnown bool) {
	if f == nil {
		return "", false
	}
	now, err := os.Readlink(fmt.Sprint("/proc/self/fd/", f.Fd()))
	return filepath.Dir(now), err == nil
}

// pin holds the file of a generation open, if it is the one being written. file may be nil. The caller holds e.looking.
func (e *Emitter) pin(f *partition, file *logFile) {
	if !tracksOpenFiles || file == nil || file.rotated() || e.pinned[f] != nil || len(e.pinned) >= maxPinned {
		return
	}
	if open := openIfSame(file.found); open != nil {
		e.pinned[f] = open
	}
}

// unpin closes the files of the generations that have been rotated or given up. The caller holds e.looking.
func (e *Emitter) unpin(s *search) {
	for _, g := range s.all {
		file := s.home[g]
		open := e.pinned[g.f]
		if open == nil {
			continue
		}
		if file == nil {
			e.checkUnreadRest(s, g, open)
		}
		if g.gone || file != nil && file.rotated() {
			_ = open.Close() // nothing was written
			delete(e.pinned, g.f)
		}
	}
}

// openIfSame opens a file that a listing has found. It returns nil if the path names another file by now.
func openIfSame(file found) *os.File {
	f, err := os.Open(file.path)
	if err != nil {
		return nil
	}
	if info, err := f.Stat(); err != nil || !os.SameFile(info, file.info) {
		_ = f.Close() // nothing was written
		return nil
	}
	return f
}

// missing returns the generations that no file holds although their log goes on, and that may have unread lines.
func (s *search) missing() (all []*generation) {
	exists := map[string]bool{}
	for _, file := range s.files {
		exists[file.name] = true
	}
	superseded := map[string]bool{} // a later generation has been read from, which waits for the end of the earlier ones
	for _, g := range slices.Backward(s.all) {
		log := g.id.Topic
		goesOn := exists[log] || g.lost || slices.Contains(s.globs, log)
		mayHaveMore := !superseded[log] || !g.gone
		if s.home[g] == nil && g.name == log && goesOn && mayHaveMore && !g.reported {
			all = append(all, g)
		}
		superseded[log] = superseded[log] || g.committed
	}
	return all
}

// sought returns the missing generations. At a start, it adds those with unread lines whose log has not been created
// again, because findLost would refuse them.
func (s *search) sought() []*generation {
	all := s.missing()
	for _, g := range s.all {
		hasUnread := s.when == laterStart && g.f.unfinishedAtStart && s.home[g] == nil
		if hasUnread && s.matches(g.id.Topic) && !slices.Contains(all, g) {
			all = append(all, g)
		}
	}
	return all
}

// findOldDirs looks for the sought generations in other directories, and reports whether it has found a new one.
func (e *Emitter) findOldDirs(ctx context.Context, s *search) (isNew bool) {
	for _, g := range s.sought() {
		log := g.id.Topic
		holdsIt := func(dir string) bool {
			return slices.ContainsFunc(e.rotatedIn(dir, log), func(file found) bool { return s.holds(ctx, file.path, g) })
		}
		near := e.dirsNear(log)
		dirs := near
		if moved, isKnown := dirOfOpenFile(e.pinned[g.f]); isKnown {
			dirs = append(slices.Clip(near), filepath.ToSlash(moved))
		}
		i := slices.IndexFunc(dirs, holdsIt)
		if i < 0 || !e.addOldDir(log, dirs[i]) {
			continue
		}
		isNew = true
		if i == len(near) {
			e.warn("log "+log, "its rotated files are moved to "+dirs[i]+", where a restart and a replay do not find them",
				phrase.Plain("add "+path.Join(dirs[i], path.Base(log))+"* to paths"))
		}
	}
	return isNew
}

func (e *Emitter) addOldDir(log, dir string) (isNew bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if slices.Contains(e.oldDirs[log], dir) {
		return false
	}
	e.oldDirs[log] = append(e.oldDirs[log], dir)
	return true
}

// inOldDirs returns the rotated files of the given logs in the directories that findOldDirs has found.
func (e *Emitter) inOldDirs(logs map[string]bool) (files []found) {
	dirs := map[string][]string{}
	e.mu.Lock()
	for log, old := range e.oldDirs { // order: a map is made
		if logs[log] {
			dirs[log] = old
		}
	}
	e.mu.Unlock()
	for log, old := range dirs { // order: the caller sorts
		for _, dir := range old {
			files = append(files, e.rotatedIn(dir, log)...)
		}
	}
	return files
}

// dirsNear returns the directories below and next to that of a log.
func (e *Emitter) dirsNear(log string) (dirs []string) {
	own := path.Dir(log)
	for _, parent := range []string{own, path.Join(own, "..")} {
		entries, _ := os.ReadDir(resolve(e.dir, parent)) // a directory that cannot be listed has no rotated files
		for _, entry := range entries {
			if dir := path.Join(parent, entry.Name()); !entry.Type().IsRegular() && dir != own {
				dirs = append(dirs, dir)
			}
		}
	}
	return dirs
}

// rotatedIn returns the files of another directory that are named like rotated copies of a log. It returns none if that
// directory has a log of the same name, to which they belong.
func (e *Emitter) rotatedIn(dir, log string) (files []found) {
	entries, _ := os.ReadDir(resolve(e.dir, dir)) // as in dirsNear
	for _, entry := range entries {
		if entry.Name() == path.Base(log) {
			return nil
		}
		if parseLogName(entry.Name()).log != path.Base(log) {
			continue
		}
		name := path.Join(dir, entry.Name())
		at := location{name, resolve(e.dir, name)}
		if info, err := os.Stat(at.path); err == nil && info.Mode().IsRegular() {
			files = append(files, found{location: at, info: info, kin: rotatedSibling, like: log})
		}
	}
	return files
}

// reportLost warns of the missing generations that have been given up. The caller holds e.mu.
func (e *Emitter) reportLost(s *search) {
	for _, g := range s.missing() {
		if f := g.f; f.gone && f.failed == nil && !s.unsettled && s.when != whenNotified {
			f.reported = true
			e.warnOfLostLines(g.id, max(f.next, f.acked))
		}
	}
}

func (e *Emitter) warnOfLostLines(p batch.Partition, read int64) {
	text := fmt.Sprintf("lines may have been lost: the log was rotated or deleted after %d records, and the old file "+
		"cannot be found. Any lines after those are missing from the results, as is any later file that went the same way", read)
	e.warn("log "+p.Topic, text, phrase.Plain("if the rotated files still exist, as in logrotate's olddir, add them to "+
		"paths or move them next to the log; their unread lines are then read"))
}
