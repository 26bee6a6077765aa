package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/remedy"
)

// wake queues a file for reading. The caller holds e.mu, as for each method of Emitter in this file except read.
func (e *Emitter) wake(f *partition) {
	f.ended, f.through = false, false
	if !f.open && !f.queued {
		f.queued = true
		e.queue = append(e.queue, f)
	}
	e.work.Broadcast()
}

// hold counts a file as open.
func (e *Emitter) hold(f *partition) {
	f.open = true
	e.opened = append(e.opened, f)
}

// release counts a file as closed.
func (e *Emitter) release(f *partition) {
	f.open, e.opened = false, slices.DeleteFunc(e.opened, func(g *partition) bool { return g == f })
}

// read is the loop of a worker goroutine.
func (e *Emitter) read() {
	e.mu.Lock()
	defer e.mu.Unlock()
	for !e.closed {
		f := e.pick()
		if f == nil {
			e.work.Wait()
			continue
		}
		c, end := f.cut, f.end
		if e.isFinal(f) {
			end = final
		}
		f.busy, c.path = true, f.path
		e.mu.Unlock()
		blocks, err := c.cutNext(e.ctx, end)
		e.mu.Lock()
		f.busy = false
		e.progressAt = time.Now()
		if f.cut != c { // Plan went back meanwhile
			e.closeCutter(c)
			continue
		}
		for _, b := range blocks {
			e.acceptBlock(f, b)
		}
		if err != nil && context.Cause(e.ctx) == nil {
			e.stopped(f, err, end)
		}
	}
}

// cutNext returns the next blocks of a file. If it also returns an error, that follows the blocks.
func (c *cutter) cutNext(ctx context.Context, end ending) ([]*block, error) {
	if c.inBucket {
		return c.cutObject(ctx)
	}
	b, err := c.cut(ctx, end)
	if b == nil {
		return nil, err
	}
	return []*block{b}, nil
}

// isFinal reports whether a file's last line is a record even without a line end. That is true once Ends has been
// called, unless the file is being written again, because a notification is likely to arrive in the middle of a line.
func (e *Emitter) isFinal(f *partition) bool { return e.bounded && !f.active }

// pick returns the file to read next, or nil. It chooses the open file with the fewest bytes read ahead, so that no
// file starves.
func (e *Emitter) pick() *partition {
	for len(e.queue) > 0 && len(e.opened) < e.source.files {
		f := e.queue[0]
		f.queued = false
		e.queue[0] = nil // the array would keep a deleted file's partition alive
		e.queue = e.queue[1:]
		if f.readable() && !f.open {
			e.hold(f)
		}
	}
	var best *partition
	each := e.shareAhead()
	for i, f := range e.opened {
		// Other files wait for the current one, and may have used up the budget. It may therefore always read one
		// block.
		current := f.prev != nil && e.isDue(f) || f.prev == nil && (f.isAwaited() || e.aligned)
		needed := f.ahead == 0 && current
		switch {
		case i > 0 && !current && e.source.shared.crowded.Load():
		case f.busy, f.ahead >= each, e.isFull() && !needed:
		case best == nil || f.ahead < best.ahead:
			best = f
		}
	}
	return best
}

// measure updates the counts of the bytes that a file holds in memory. It returns the change in the bytes read ahead.
func (e *Emitter) measure(f *partition) int64 {
	ahead, inFlight := f.ahead, f.inFlight
	f.measure()
	e.ahead += f.ahead - ahead
	e.inFlight += f.inFlight - inFlight
	return f.ahead - ahead
}

// reservedAhead returns how many of the reserved bytes may be read ahead. While two large batches are in flight, a third
// cannot begin, and its records can still be read while the second is processed.
func (e *Emitter) reservedAhead() int64 { return min(e.reserved/2, e.reserved-e.inFlight) }

// isFull reports whether the files together have been read as far ahead as they may be.
func (e *Emitter) isFull() bool { return e.ahead >= max(e.source.ahead, e.reservedAhead()) }

// shareAhead returns how many bytes of one file may be read and not planned.
func (e *Emitter) shareAhead() int64 {
	return max(e.source.ahead/int64(e.source.files), e.reservedAhead()/int64(max(len(e.opened), 1)))
}

// warnOfReading warns if a header may be data, or if the files do not fit in memory together. It logs each warning once
// for the source.
func (e *Emitter) warnOfReading(f *partition) {
	if f.cut.assumedHeader && !e.warned.header {
		e.warned.header = true
		e.log.Warn("the first row of a CSV file is taken for its header, although it may be data", "path", f.name, "remedy", headerRemedy)
	}
	if e.source.shared.crowded.Load() && !e.warned.crowded {
		e.warned.crowded = true
		e.log.Warn("the source's files do not fit in memory together, so they are read one at a time, and some of them again",
			"remedy", "raise memory_limit, or write the files with smaller pages")
	}
}

// justWritten is the age up to which a file may still be being written.
const justWritten = time.Minute

// warnOfLastLine warns if a last line has been taken for a record, although its writer may not have finished it. A JSON
// object that is cut off is a bad record instead.
func (e *Emitter) warnOfLastLine(f *partition) {
	isObject := !e.source.csv && f.cut.last == '}'
	if f.cut.tail && e.bounded && !f.complete && !isObject && time.Since(f.info.ModTime()) < justWritten {
		e.warn("last line", "the last line of "+f.name+" counts as a record, but may be unfinished: it has no line end, "+
			"and the file has only just been written",
			phrase.Plain("end each line, or write the file under another name and then rename it"))
	}
}

// acceptBlock accepts the records that a worker has read.
func (e *Emitter) acceptBlock(f *partition, b *block) {
	e.warnOfReading(f)
	form := b.form // a pointer into the block would keep it alive
	f.next = b.next()
	f.form = &form
	f.info = f.cut.info
	f.complete = f.cut.complete
	f.waited = 0
	f.stalled = nil
	f.drained = false
	f.hasGrown = false
	f.noteRead()
	if f.end == overdue {
		f.end = growing
	}
	if at := f.cut.fingerprint(); at.bytes > f.mark.bytes && !b.isProjected {
		f.mark = at
	}
	if b.next() > f.from {
		e.warnOfLastLine(f)
		f.blocks = append(f.blocks, b)
		e.measure(f)
		e.signal()
	}
}

// stopped handles the end of a file, or the error, that a worker has found.
func (e *Emitter) stopped(f *partition, err error, end ending) {
	c := f.cut
	e.warnOfReading(f)
	f.isCutOff = e.inOrder && c.endsWithinJSON()
	e.closeCutter(c)
	e.release(f)
	e.work.Broadcast() // another file may be opened
	e.signal()
	switch {
	case e.rotates() && errors.Is(err, io.EOF) && c.path != f.path:
		f.drained = true
		e.wake(f) // it may have grown between the read and its rotation, and the next generation must wait for that
	case errors.Is(err, io.EOF):
		f.ended = true
		f.drained = true
		f.hasGrown = false
		f.info = c.info
		f.complete = c.complete
		f.waits = c.waits
		f.noteRead()
		e.reachedEnd(f, end)
	case e.rotates() && displaced(err) && c.path != f.path:
		e.wake(f) // the poller has found it meanwhile
	case e.rotates() && displaced(err):
		f.lost = true
	default:
		if err = f.located("read", f.id, f.next, err); batch.KindOf(err) == batch.Permanent {
			f.failed = err
			e.surface(f)
		} else {
			f.trouble = err
			e.log.Warn("reading a file failed, retrying", "path", f.path, "error", err)
		}
	}
}

func (e *Emitter) reachedEnd(f *partition, end ending) {
	grown := f.info != nil && f.grownTo > f.info.Size()
	f.grownTo = 0
	switch {
	case grown && !f.complete:
		f.quiet, f.active = 0, true
		e.wake(f)
	case f.waits != forNothing && e.isFinal(f) && end != final: // Ends was called while the worker read
		e.wake(f)
	case f.next < f.from && f.waits != forNothing && end != final: // a bounded run took the last line
		f.end = final
		e.wake(f)
	case f.next < f.from:
		f.failed = f.located("read", f.id, f.from, phrase.NewError(batch.Permanent, batch.CodeOutOfRange, "read",
			fmt.Errorf("the position is at record %d, the file holds %d", f.from, f.next),
			phrase.Of("put the file back as it was, or continue at its end %s", remedy.Reset(f.id, f.next).By())))
		f.next = f.from
		e.surface(f)
	case f.waits == forQuote && end == overdue && f.stalled == nil:
		stalled := batch.NewError(batch.Transient, batch.CodeBadRecord, "read",
			errors.New("a quote is still open, so the lines after it are not read"), "close the quote").At(f.id, f.next)
		stalled.File, stalled.Line = f.name, f.cut.lines+1
		f.stalled = stalled
		e.log.Warn("a file is stalled", "error", stalled)
	case f.waits == forNothing:
		f.end, f.stalled = growing, nil
	}
}
