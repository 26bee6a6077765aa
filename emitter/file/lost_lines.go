package file

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
)

// A file that disappears with lines that have not been read stops the run, unless the source has IgnoreLostLines.

const findRotatedFile phrase.Plain = "put the rotated file next to the log or add it to paths"

// lostLines returns the error for a file that is gone. restore says how to get its lines.
func (e *Emitter) lostLines(f *partition, cause error, restore phrase.Phrase) error {
	advice := phrase.Of("%s; to continue without the missing lines, %s", restore, phrase.Set(ignoreLostSetting))
	if e.source.ignoresLostLines {
		advice = phrase.Of("%s; to continue without the missing lines, start again", restore)
	}
	return f.located("read", f.id, f.next, phrase.NewError(batch.Permanent, batch.CodeFileMissing, "read", cause, advice))
}

// refuseMissing fails if a log has been rotated while the source was stopped, and its old file is gone. Nothing shows
// how many lines that had. An archived generation has been given up before.
func (e *Emitter) refuseMissing(s *search) error {
	if s.when != laterStart || e.source.ignoresLostLines {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, g := range s.missing() {
		if g.f.archived {
			continue
		}
		cause := fmt.Errorf("the log was rotated or deleted after %d records, and the old file, which may have had more, "+
			"cannot be found", g.f.acked)
		return e.lostLines(g.f, cause, findRotatedFile)
	}
	return nil
}

// refuseUnreadRest stops the run if a generation that no file holds had grown since it was read. pinned is the file that
// has held it. After copytruncate that file has another content, and shows nothing.
func (e *Emitter) refuseUnreadRest(s *search, f *partition, pinned *os.File) {
	info, err := pinned.Stat()
	if err != nil || e.source.ignoresLostLines || s.unsettled {
		return
	}
	if slices.ContainsFunc(s.files, func(file *logFile) bool { return os.SameFile(file.info, info) }) {
		return
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if f.info == nil || info.Size() <= max(f.info.Size(), f.mark.bytes) {
		return
	}
	cause := fmt.Errorf("the log was rotated or deleted with further lines after %d records, and the old file cannot be found", f.next)
	e.refused = cmp.Or(e.refused, e.lostLines(f, cause, findRotatedFile))
	e.signal()
}

// refuseIncomplete stops the run at a file that is gone while its last record waited for its end, and reports whether it
// has done so. A file with a temporary name has rather been completed and renamed. The caller holds e.mu.
func (e *Emitter) refuseIncomplete(f *partition) bool {
	if e.source.ignoresLostLines || e.rotates() || temporary(f.path) {
		return false
	}
	f.failed = e.lostLines(f, errors.New("the file is gone, and its last record was not read, because it had no end"),
		phrase.Plain("put the file back, and end its last line"))
	e.surface(f)
	return true
}
