package file

import (
	"os"
	"path"
	"slices"

	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A log that was empty whenever the source looked has no generation, so no content identifies its olddir. Files nearby
// with its rotated names may be history, or belong to another log. The source therefore does not read them, but warns.

// maxUnbegun is the number of new logs up to which those that a pattern matches are checked. Each check lists the
// directories nearby, which is too slow for a spool directory.
const maxUnbegun = 32

// doubt is a rotated file that may have unread lines of a log.
type doubt struct{ log, file string }

// findDoubts looks for the rotated files of logs without a generation. It ignores those that the first start has seen.
// The caller holds e.looking, and has not yet replaced e.seen.
func (e *Emitter) findDoubts(s *search) {
	for _, log := range e.logsToCheck(s) {
		newest := e.unbegun[log]
		var name string
		for _, dir := range e.dirsNear(log) {
			for _, file := range e.rotatedIn(dir, log) {
				isListed := slices.ContainsFunc(s.files, func(f *logFile) bool { return os.SameFile(f.info, file.info) })
				if !isListed && file.info.Size() > 0 && file.info.ModTime().After(newest) {
					newest = file.info.ModTime()
					name = file.name
				}
			}
		}
		e.unbegun[log] = newest
		if name != "" && s.when != firstStart {
			e.mu.Lock()
			e.doubts = append(e.doubts, doubt{log, name})
			e.mu.Unlock()
			e.signal()
		}
	}
	for _, b := range s.born {
		delete(e.unbegun, b.file.log)
	}
}

// logsToCheck returns the logs without a generation whose files have changed. Of those that a pattern matches, it leaves
// out the ones that have appeared during the run.
func (e *Emitter) logsToCheck(s *search) []string {
	hasGeneration := map[string]bool{}
	for _, g := range s.all {
		hasGeneration[g.id.Topic] = true
	}
	var named, matched []string
	for _, file := range s.files {
		_, isWatched := e.unbegun[file.log]
		switch {
		case file.owner != nil || file.kin != byPaths || file.rotated() || hasGeneration[file.log]:
		case unchanged(file.info, e.seen[file.path]):
		case file.named:
			named = append(named, file.log)
		case isWatched || !s.when.running():
			matched = append(matched, file.log)
		}
	}
	if len(matched) > maxUnbegun {
		return named
	}
	return append(named, matched...)
}

// reportDoubts warns of what findDoubts has found. That is left to Discovered, because a replay, which never calls it,
// begins without any generation. The caller holds e.mu.
func (e *Emitter) reportDoubts() {
	for _, d := range e.doubts {
		pattern := path.Join(path.Dir(d.file), path.Base(d.log)) + "*"
		e.warn("log "+d.log, "lines may have been lost: "+d.file+" looks like a rotated file of this log, but is not read, "+
			"because the log had no records by which to recognize it",
			phrase.Plain("if it has lines that belong in the results, add "+pattern+" to paths; all files there are then read"))
	}
	e.doubts = nil
}
