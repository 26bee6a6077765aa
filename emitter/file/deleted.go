package file

import (
	"slices"
	"time"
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
		f.prev = nil
	}
	e.order = slices.DeleteFunc(e.order, func(f *partition) bool { return !f.admitted })
	e.linkSequences()
}
