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
	return f.located("read", f.id, max(f.next, f.acked), phrase.NewError(batch.Permanent, batch.CodeFileMissing, "read", cause, advice))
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

// findLost implements archive.Source.Lost.
func (e *Emitter) findLost(unlisted []batch.Position) (lost []batch.Position, refusal error) {
	lost = slices.DeleteFunc(slices.Clone(unlisted), func(p batch.Position) bool { return !e.hasLostLines(p) })
	if len(lost) == 0 || e.source.ignoresLostLines {
		e.forgetUnlisted()
		return lost, nil
	}
	first := lost[0]
	cause := fmt.Errorf("the file was deleted or moved after %s, before it was read to its end", phrase.Records(first.Next))
	restore := phrase.Plain("put the file back")
	if len(lost) > 1 {
		cause = fmt.Errorf("%w; %d files are gone with unread records, and the next is %s", cause, len(lost), lost[1].Topic)
		restore = "put the files back"
	}
	if e.rotates() {
		restore += ", or if the log has been created again, " + findRotatedFile
	}
	f := &partition{id: first.Partition, location: location{name: first.Topic}, acked: first.Next}
	return lost, e.lostLines(f, cause, restore)
}

// hasLostLines reports whether a note or an unlisted position proves that a file had unread bytes, and the file is gone.
// That is no loss if the source's paths have ceased to cover the file. For a temporary name, see refuseIncomplete.
func (e *Emitter) hasLostLines(p batch.Position) bool {
	if !e.source.matches(p.Topic) || temporary(p.Topic) {
		return false
	}
	e.mu.Lock()
	isNoted := e.hasNoteFrom(p)
	e.mu.Unlock()
	if isNoted && e.rotates() { // no file holds the generation, whatever its log has by now
		return true
	}
	id, _ := parseIdentity(p.Identity) // restore has checked it
	hasUnread := isNoted || id.more
	if !hasUnread || e.isSuperseded(p.Partition) {
		return false
	}
	_, err := e.source.tree.Stat(resolve(e.dir, p.Topic)) // if a log exists, refuseMissing has judged its generations
	return errors.Is(err, os.ErrNotExist)
}

// isSuperseded reports whether a later generation of a log has been read from, so that this one was given up before.
func (e *Emitter) isSuperseded(p batch.Partition) bool {
	return e.rotates() && slices.ContainsFunc(e.unsortedGenerations(), func(g *generation) bool {
		return g.id.Topic == p.Topic && g.id.Number > p.Number && g.committed
	})
}

// checkUnreadRest notes that a generation which no file holds had grown since it was read, and stops the run when a second
// search misses it. pinned is the file that has held it. After copytruncate that file has another content, and shows nothing.
func (e *Emitter) checkUnreadRest(s *search, g *generation, pinned *os.File) {
	f := g.f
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
	if !f.open { // otherwise a worker can still read the rest
		f.hasGrown = true
		e.noteUnread(f) // the next generation may commit before the second search
	}
	if !g.gone {
		return
	}
	cause := fmt.Errorf("the log was rotated or deleted with further lines after %d records, and the old file cannot be found", f.next)
	f.failed = e.lostLines(f, cause, findRotatedFile)
	e.noteUnread(f)
	e.refused = cmp.Or(e.refused, f.failed)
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
