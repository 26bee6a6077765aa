package file

import (
	"context"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/archive"
)

// A position says whether more followed it when its batch was planned. It does not show the bytes that arrive later and
// have not committed: half a line, or lines that wait during a pause. Each poll notes the files that have such bytes and
// stores the notes, so that a start notices if one of those files is gone.

// lastUnread returns the highest offset at which a file is known to have bytes that have not committed.
func (f *partition) lastUnread() (offset int64, exists bool) {
	isLost := batch.CodeOf(f.failed) == batch.CodeFileMissing
	endsWithinRecord := f.ended && f.waits != forNothing
	if isLost || endsWithinRecord || f.hasGrown {
		return max(f.next, f.acked), true
	}
	return f.next - 1, f.next > f.acked
}

// noteUnread updates the note about a file. The caller holds e.mu.
func (e *Emitter) noteUnread(f *partition) {
	offset, exists := f.lastUnread()
	noted, isNoted := e.unread[f.id]
	switch {
	case exists && (!isNoted || offset > noted):
		e.unread[f.id] = offset
		e.unreadChanged = true
	case !exists && isNoted && (f.ended || f.acked > noted): // otherwise the workers have yet to reach the noted offset
		delete(e.unread, f.id)
		e.unreadChanged = true
	}
}

// noteWaitingGrowth sets hasGrown if a file has been woken for new bytes, and no worker has read them yet. That lasts
// while other files take up the memory for reading ahead. now may be nil. The caller holds e.mu.
func (e *Emitter) noteWaitingGrowth(f *partition, now os.FileInfo) {
	isWoken := f.drained && !f.ended
	if isWoken && !e.source.ignoresLostLines && os.SameFile(now, f.info) && now.Size() > f.info.Size() {
		f.hasGrown = true
	}
}

// hasNoteFrom reports whether a note says that a file has bytes at a position or after it. The caller holds e.mu.
func (e *Emitter) hasNoteFrom(p batch.Position) bool {
	offset, isNoted := e.unread[p.Partition]
	return isNoted && p.Next <= offset
}

// forgetUnlisted drops the notes about the files that the source no longer reads.
func (e *Emitter) forgetUnlisted() {
	e.mu.Lock()
	defer e.mu.Unlock()
	before := len(e.unread)
	maps.DeleteFunc(e.unread, func(id batch.Partition, _ int64) bool { return e.parts[id] == nil || !e.parts[id].admitted })
	if len(e.unread) < before {
		e.unreadChanged = true
	}
}

// saveUnread stores the notes if they have changed. Only the poller calls it, and Close after the poller has ended. If
// the write fails, the next call repeats it.
func (e *Emitter) saveUnread(ctx context.Context) error {
	files, hasChanged := e.takeUnread()
	if !hasChanged || e.storeUnread == nil {
		return nil
	}
	err := e.storeUnread(ctx, files)
	if err == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	e.unreadChanged = true
	return fmt.Errorf("source %s: storing the list of the files with unread lines: %w", e.id, err)
}

// reportSave takes the result of a poll's saveUnread. Err returns a failure until a later poll has stored the notes.
func (e *Emitter) reportSave(err error) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if err != nil || e.saveErr != nil {
		e.signal()
	}
	e.saveErr = err
}

// takeUnread returns the notes in partition order, if they have changed since the last call.
func (e *Emitter) takeUnread() (files []archive.Unread, hasChanged bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.unreadChanged {
		return nil, false
	}
	e.unreadChanged = false
	for _, id := range slices.SortedFunc(maps.Keys(e.unread), batch.Partition.Compare) {
		files = append(files, archive.Unread{Topic: id.Topic, Number: id.Number, Offset: e.unread[id]})
	}
	return files, true
}
