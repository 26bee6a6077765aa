package file

import (
	"errors"
	"os"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
)

// maxListedDeleted is the number of deleted files that stay in the status. Each adds to the cost of planning a batch.
const maxListedDeleted = 32

// unlistDeleted leaves deleted files as a restart would: with a position, but not admitted. Such a file is always idle,
// so it stays until it would be idle anyway. If it returns, revive resumes it. The caller holds e.mu.
func (e *Emitter) unlistDeleted() {
	var done []*partition
	for _, f := range e.order {
		if f.gone && f.exhausted() && f.acked >= f.next && !f.queued && time.Since(f.ackedAt) >= e.idle {
			done = append(done, f)
		}
	}
	if len(done) <= maxListedDeleted {
		return
	}
	for _, f := range done {
		f.admitted = false
		f.from = f.acked
		f.wasReadToEnd = e.source.inBucket
		f.prev = nil
	}
	e.order = slices.DeleteFunc(e.order, func(f *partition) bool { return !f.admitted })
	e.linkSequences()
}

// isFinished reports whether the file of an unlisted position has been deleted after it was read to its end. Nothing
// shows whether it has grown in between. A file without a committed record may have had any number of them.
func (e *Emitter) isFinished(p batch.Position) bool {
	id, _ := parseIdentity(p.Identity) // restore has checked it
	if p.Next == 0 || id.more {
		return false
	}
	if e.source.matches(p.Topic) { // a log's path may hold a later generation
		return true
	}
	_, err := e.source.tree.Stat(resolve(e.dir, p.Topic)) // it may only have been taken out of the source's paths
	return errors.Is(err, os.ErrNotExist)
}
