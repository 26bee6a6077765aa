package file

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// patience is the number of polls for which an incomplete record may hold back what follows it.
const patience = 5

// poll looks for files that have grown, been replaced or appeared: at fixed intervals, and after notifications.
func (e *Emitter) poll() {
	tick := time.NewTicker(e.source.poll)
	defer tick.Stop()
	n := newNotifier(e)
	defer n.close()
	for {
		select {
		case <-tick.C:
			if e.tickListing() {
				n.watch(e.pollOnce())
			}
		case <-n.changed():
			n.schedule.notified = true
		case <-n.timer.C:
		case <-e.ctx.Done():
			return
		}
		n.act()
	}
}

// pollOnce examines all files, and returns them.
func (e *Emitter) pollOnce() []found {
	defer e.announcePoll()
	files, _, err := e.look(whileRunning)
	e.checkFiles(files)
	e.reportSave(e.saveUnread(e.ctx))
	switch {
	case err == nil || e.ctx.Err() != nil:
	case batch.KindOf(err) == batch.Permanent:
		e.mu.Lock()
		e.refused = cmp.Or(e.refused, err)
		e.mu.Unlock()
		e.signal()
	default:
		e.log.Warn("looking for files failed", "error", err)
	}
	return files
}

// announcePoll wakes the callers that wait for the end of a poll.
func (e *Emitter) announcePoll() {
	e.looking.Lock()
	defer e.looking.Unlock()
	close(e.polled)
	e.polled = make(chan struct{})
}

// nextPoll returns a channel that is closed at the end of a poll, which may have begun already.
func (e *Emitter) nextPoll() <-chan struct{} {
	e.looking.Lock()
	defer e.looking.Unlock()
	return e.polled
}

// discoverNow adds the files that have appeared. A file that cannot be read while it is written, such as a compressed
// one, is added only when two polls have found it unchanged. discoverNow waits for those polls. If the file is still
// being written, it is left out.
func (e *Emitter) discoverNow(ctx context.Context) error {
	const mostPolls = 3 // the first may have listed the files already
	for polls := 0; ; polls++ {
		polled := e.nextPoll()
		_, settled, err := e.look(whenNotified)
		if err == nil && settled || polls == mostPolls {
			return err
		}
		select {
		case <-polled:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-e.ctx.Done():
			return context.Cause(e.ctx)
		}
	}
}

// look lists the files, and adds those that have appeared. settled is false if it has left a new file to a later poll.
func (e *Emitter) look(when occasion) (files []found, settled bool, err error) {
	e.looking.Lock()
	defer e.looking.Unlock()
	e.dropArchived()
	if when == whileRunning || !e.source.isFinite {
		err = e.relist(e.ctx)
	}
	if err == nil {
		files, err = e.expand()
	}
	e.mu.Lock()
	e.listErr = err
	e.mu.Unlock()
	if err != nil {
		return files, false, err
	}
	e.warnOfSkipped(files)
	if err := cmp.Or(e.refuseOverwritten(e.ctx, files), e.probeErr()); err != nil {
		return files, false, err
	}
	if e.rotates() {
		files = e.withRotated(files)
		settled, err = e.follow(e.ctx, files, when)
		return files, settled, err
	}
	err = e.discover(files, when)
	return files, e.hasAll(files), err
}

// hasAll reports whether each file has its partition. Empty files and those with temporary names need none yet.
func (e *Emitter) hasAll(files []found) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return !slices.ContainsFunc(files, func(file found) bool {
		return e.isNew(file) && file.info.Size() > 0 && !temporary(file.path)
	})
}

// isNew reports whether a file exists and has yet to be added or revived. The caller holds e.mu.
func (e *Emitter) isNew(file found) bool {
	f := e.parts[e.partitionOf(file.name)]
	return file.info != nil && (f == nil || f.isUnlisted())
}

func infosByPath(files []found) map[string]os.FileInfo {
	infos := make(map[string]os.FileInfo, len(files))
	for _, file := range files {
		infos[file.path] = file.info
	}
	return infos
}

// checkFiles wakes the files that have changed since they were read to their end, and those that have waited too long.
func (e *Emitter) checkFiles(files []found) {
	infos := infosByPath(files)
	unseen := e.unseenFiles(infos)
	e.mu.Lock()
	defer e.mu.Unlock()
	for _, f := range e.order {
		f.unseen = unseen[f]
		e.noteWaitingGrowth(f, infos[f.path])
		if f.trouble != nil {
			f.trouble = nil
			e.wake(f)
		}
		if f.ended && f.failed == nil && f.unseen == nil && !(f.gone && e.rotates()) {
			e.checkFile(f, infos[f.path])
		}
		e.noteUnread(f)
	}
	e.unlistDeleted()
	e.requestArchiving()
}

// unseenFiles returns the error of each file that a listing lacks although it may still exist. Unlike a deleted file,
// such a file must not become idle.
func (e *Emitter) unseenFiles(listed map[string]os.FileInfo) map[*partition]error {
	missing := map[*partition]string{}
	e.mu.Lock()
	listErr := e.listErr
	for _, f := range e.order {
		if !f.gone && listed[f.path] == nil {
			missing[f] = f.path
		}
	}
	e.mu.Unlock()
	unseen := map[*partition]error{}
	for f, path := range missing { // order: the files are independent
		_, err := e.source.tree.Stat(path)
		if e.source.inBucket && listErr != nil { // the tree has answered from an earlier listing
			err = listErr
		}
		if err != nil && !errors.Is(err, os.ErrNotExist) {
			unseen[f] = batch.NewError(batch.Transient, batch.CodeUnavailable, "read", err, "").At(f.id, batch.NoOffset)
		}
	}
	return unseen
}

func (e *Emitter) checkFile(f *partition, info os.FileInfo) {
	if info == nil {
		if !f.gone && !e.rotates() {
			e.vanished(f)
		}
		return
	}
	f.gone = false
	f.waited++
	isLineAwaited := e.awaitsLastLine(f)
	if f.waited >= patience && !isLineAwaited && f.settleFoundEnd() {
		e.signal()
	}
	overdueQuote := f.waits == forQuote && f.waited >= patience && f.end == growing
	if overdueQuote {
		f.end = overdue
	}
	switch {
	case f.complete && !unchanged(info, f.info) && !unchanged(info, f.writing):
		f.writing = info // a compressed file is read once it has stopped changing
	case !unchanged(info, f.info):
		f.quiet = 0
		e.wake(f)
	case f.waits != forNothing && (f.leads || isLineAwaited) && f.quiet >= patience:
		f.end = final // its writer has moved on to the next file
		e.wake(f)
	case overdueQuote:
		e.wake(f)
	case f.active && f.quiet > 0:
		f.active = false
		f.quiet++
		if e.bounded && f.waits != forNothing {
			e.wake(f)
		}
	default:
		f.quiet++
	}
}

// vanished handles a file that is gone after it was read to its end.
func (e *Emitter) vanished(f *partition) {
	f.gone = true
	f.settleFoundEnd()
	if f.waits == forNothing {
		e.log.Warn("a file is gone; it was read to its end at the last poll, and anything written to it since is lost", "path", f.path, "records", f.next)
		return
	}
	if e.refuseIncomplete(f) {
		return
	}
	e.log.Warn("a file is gone; its last record was incomplete and has not been read", "path", f.path, "records", f.next)
	f.waits, f.stalled = forNothing, nil
	e.signal()
}

// discover adds the files that have appeared.
func (e *Emitter) discover(files []found, when occasion) error {
	listed := files
	e.mu.Lock()
	files = slices.DeleteFunc(slices.Clone(files), func(file found) bool { return !e.isNew(file) })
	e.mu.Unlock()
	seen := e.seen
	if when == whileRunning {
		e.seen = map[string]os.FileInfo{}
	}
	ranks := e.sortFound(files)
	var starts []batch.Position
	var added []*rank
	var paths []string
	isBlocked := false // an earlier file is still being written
	for _, file := range files {
		e.mu.Lock()
		f := e.parts[e.partitionOf(file.name)]
		e.mu.Unlock()
		var waits bool
		switch {
		case e.source.inBucket: // an object appears when it is complete
		case when == whenNotified:
			waits = f != nil || temporary(file.path) || e.source.mayBeWrittenWhole(file.path)
		case !unchanged(file.info, seen[file.path]) && e.source.writtenWhole(file.path):
			e.seen[file.path], waits = file.info, true
		case isBlocked:
			e.seen[file.path] = file.info // so that it need not be found unchanged again
		}
		isBlocked = isBlocked || waits && (e.source.ordered || e.inOrder)
		if waits || isBlocked {
			continue
		}
		if f == nil {
			starts = append(starts, batch.Position{Partition: e.partitionOf(file.name)})
			added = append(added, ranks[file.name])
			paths = append(paths, file.path)
		} else if err := e.revive(e.ctx, f); err != nil {
			return err
		}
	}
	if err := e.refuseRotated(e.ctx, starts); err != nil || len(starts) == 0 {
		return err
	}
	columns := e.readColumns(paths)
	e.mu.Lock()
	defer e.mu.Unlock()
	if err := e.refuseMisordered(added); err != nil {
		return err
	}
	for i, p := range starts {
		e.warnIfOutOfOrder(added[i])
		f := e.add(p.Partition, location{p.Topic, resolve(e.dir, p.Topic)}, nil)
		f.rank = added[i]
		f.columns = columns[i]
	}
	if e.inOrder {
		e.extendFoundEnds(infosByPath(listed))
	}
	e.signal()
	return nil
}

// sortFound puts new files into the order in which they are applied, if that matters, and returns their ranks by name.
func (e *Emitter) sortFound(files []found) map[string]*rank {
	if !e.mayNeedOrder() {
		return nil
	}
	byName := make(map[string]*rank, len(files))
	ranks := make([]*rank, len(files))
	for i, file := range files {
		ranks[i] = e.newRank(file)
		ranks[i].index = i
		byName[file.name] = ranks[i]
	}
	e.source.sortRanks(ranks)
	unsorted := slices.Clone(files)
	for i, r := range ranks {
		files[i] = unsorted[r.index]
	}
	return byName
}

// warnIfOutOfOrder warns of a new file that belongs before the end of a sequence that has been reached. r may be nil.
func (e *Emitter) warnIfOutOfOrder(r *rank) {
	if r == nil || !e.source.ordered || len(e.sequence) == 0 {
		return
	}
	if last := e.sequence[len(e.sequence)-1]; last.planned > 0 && r.key < e.rankOf(last).key {
		e.log.Warn("a file is read out of order: a later name has been read already", "path", r.text)
	}
}

// revive resumes a saved partition whose file has returned.
func (e *Emitter) revive(ctx context.Context, f *partition) error {
	e.mu.Lock()
	resumed := *f
	e.mu.Unlock()
	if err := e.resume(ctx, &resumed); err != nil {
		return err
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	f.form = resumed.form
	f.cut = resumed.cut
	f.next = resumed.next
	f.info = resumed.info
	f.gone = false
	f.complete = resumed.complete
	f.resumed = resumed.resumed
	if e.archive != nil {
		e.offerAgain(f)
		e.signal()
		return nil
	}
	f.admitted = true
	e.list([]*partition{f})
	return nil
}

// writtenWhole reports whether a file can be read only once it is complete, as with a compressed file.
func (r *reading) writtenWhole(path string) bool {
	_, plain := r.plainHead(path)
	return !plain
}

// mayBeWrittenWhole is like writtenWhole, but is also true for a file that is still too short to recognize.
func (r *reading) mayBeWrittenWhole(path string) bool {
	head, plain := r.plainHead(path)
	return !plain || len(head) < headSize && !bytes.ContainsAny(head, "\r\n")
}

// plainHead returns the first bytes of a file that grows line by line. plain is false for any other file.
func (r *reading) plainHead(path string) (head []byte, plain bool) {
	if r.container != nil {
		return nil, false
	}
	s, err := r.open(path)
	if err != nil {
		return nil, false
	}
	_ = s.close() // nothing was written
	return s.head, !s.complete
}
