package inbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/pebblestate"
)

// This file is the side of the inbox that its receiver writes to.

// The bounds of the backoff after a transient failure.
const (
	minRetry = 50 * time.Millisecond
	maxRetry = 5 * time.Second
)

// Start runs the receiver in the background, until Close.
func (in *Inbox) Start() {
	ctx, stop := context.WithCancel(context.Background())
	in.stop, in.stopped = stop, make(chan struct{})
	go func() {
		defer close(in.stopped)
		var resyncs sync.WaitGroup
		resyncs.Go(func() { in.resyncAll(ctx) })
		defer in.answerMarks(ctx)()
		in.receive(ctx)
		stop()
		_ = in.awaitBackground() // its transaction is incomplete
		resyncs.Wait()
	}()
}

func (in *Inbox) receive(ctx context.Context) {
	pauses := delay.Doubling(minRetry, maxRetry)
	for {
		err := in.interruptibly(ctx, func(ctx context.Context) error { return in.receiver.Run(ctx, writer{in}) })
		if ctx.Err() != nil {
			return
		}
		previous := in.rollBack(ctx, err)
		switch {
		case err == nil:
			continue
		case batch.KindOf(err) == batch.Permanent:
			close(in.fatal)
			in.cfg.Wake()
			return
		case previous == nil:
			pauses.Reset()
		}
		if previous == nil || previous.Error() != err.Error() {
			in.cfg.Logger.Warn("the source cannot be read, and is retried", "error", err)
		}
		pause := pauses.NextBackOff()
		if err := in.interruptibly(ctx, func(ctx context.Context) error { return delay.Sleep(ctx, pause) }); err != nil {
			return
		}
	}
}

// rollBack discards the current transaction of a receiver that has ended with err. It returns the previous failure,
// unless the receiver has committed since.
func (in *Inbox) rollBack(ctx context.Context, err error) (previous error) {
	in.discardOpen(ctx)
	in.mu.Lock()
	defer in.mu.Unlock()
	previous = in.failure
	in.failure = err
	return previous
}

// discardOpen discards the current transaction. The receiver must not be running.
func (in *Inbox) discardOpen(ctx context.Context) {
	_ = in.awaitBackground() // a later write takes the segments that remain
	in.open.reset()
	in.writing.Lock()
	defer in.writing.Unlock()
	in.mu.Lock()
	discard := pebblestate.Input{Log: in.name, Note: in.note.encode(), Discard: in.dropIncomplete(), DiscardFrom: in.whole}
	in.streaming = false
	in.mu.Unlock()
	if discard.Discard {
		_ = pebblestate.WriteInput(ctx, in.cfg.DB(), discard) // it only frees space: no run reads past the last checkpoint
	}
}

// Err returns the permanent failure of the receiver, or nil.
func (in *Inbox) Err() error {
	select {
	case <-in.fatal:
		return in.failure // it no longer changes once fatal is closed
	default:
		return nil
	}
}

// Progress returns a number that grows as the receiver advances in the server's log, also within a large transaction.
// It falls if such a transaction must be received again.
func (in *Inbox) Progress() uint64 {
	in.mu.Lock()
	defer in.mu.Unlock()
	return in.position + in.segments
}

// writer implements receiver.Inbox.
type writer struct{ in *Inbox }

func (w writer) Saved() receiver.Saved {
	in := w.in
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closeTail()
	saved := receiver.Saved{State: in.note.State, Position: in.position, Load: slices.Clone(in.note.Load), Restored: in.note.Restored}
	saved.Requested = len(saved.Load) > 0
	begun := func(l *lane) bool { return l.Committed > 0 }
	saved.Serving = slices.ContainsFunc(in.lanes, begun) && in.tables.Reached(lifecycle.Copied)
	for _, l := range in.lanes {
		if s := l.Logged(); l.State().Load == lifecycle.Copying || s != nil && s.Range == "" {
			saved.Load = append(saved.Load, l.Name)
		}
	}
	return saved
}

func (w writer) Append(ctx context.Context, table int, record []byte) error {
	in := w.in
	in.open.add(table, record)
	if in.open.bytes < segmentBytes {
		return nil
	}
	in.mu.Lock()
	in.closeTail()
	in.closeDraft(&in.open, withinTransaction)
	in.failure = nil
	full := in.isFullAhead()
	in.mu.Unlock()
	if !full {
		return nil
	}
	return in.writeInBackground(ctx)
}

// writeInBackground starts writeAhead, so that the receiver continues while its segments are compressed and stored. It
// first waits for the previous such write, which bounds the memory of the segments. No such write may outlast its
// transaction.
func (in *Inbox) writeInBackground(ctx context.Context) error {
	if err := in.awaitBackground(); err != nil {
		return err
	}
	in.mu.Lock()
	in.aheadBytes = 0
	in.mu.Unlock()
	result := make(chan error, 1)
	in.background = result
	go func() { result <- in.writeAhead(ctx, nil) }()
	return nil
}

// awaitBackground returns the result of the last writeInBackground, once.
func (in *Inbox) awaitBackground() error {
	if in.background == nil {
		return nil
	}
	err := <-in.background
	in.background = nil
	return err
}

func (w writer) Commit(ctx context.Context, at receiver.Checkpoint) error {
	in := w.in
	if err := in.awaitBackground(); err != nil {
		return err
	}
	in.mu.Lock()
	if at.Consistent && !in.streaming {
		in.streaming = true
		signal(in.resyncDue)
	}
	changes := in.open.records > 0 || in.segments > in.whole || in.inconsistent && at.Consistent
	if changes && !at.Consistent && !in.inconsistent {
		in.closeTail() // so that a batch can end before this transaction
	}
	in.position, in.failure = at.Position, nil
	if changes {
		in.addTransaction(at)
	}
	full := in.isFullAhead()
	in.mu.Unlock()
	if changes && at.Consistent {
		in.cfg.Wake()
	}
	if !full {
		return nil
	}
	return in.writeAhead(ctx, nil)
}

// addTransaction moves the current transaction to the tail. The caller holds in.mu.
func (in *Inbox) addTransaction(at receiver.Checkpoint) {
	if in.tail.first.IsZero() {
		in.tail.first = at.Time
	}
	in.tail.take(&in.open)
	endsSegments := in.inconsistent && at.Consistent || in.segments > in.whole // the tail may be empty, and must still be closed
	in.inconsistent = !at.Consistent
	full := in.tail.bytes >= segmentBytes || in.cfg.MaxRecords != nil && in.tail.records >= in.cfg.MaxRecords()
	if endsSegments || full {
		in.closeDraft(&in.tail, in.tailEnding())
	}
}

func (in *Inbox) tailEnding() ending {
	if in.inconsistent {
		return atCheckpoint
	}
	return atConsistentCheckpoint
}

// closeTail makes a segment of the tail, unless that is empty. The caller holds in.mu.
func (in *Inbox) closeTail() {
	if in.tail.records > 0 {
		in.closeDraft(&in.tail, in.tailEnding())
	}
}

// closeDraft turns a draft into the next segment, and empties the draft. The caller holds in.mu.
func (in *Inbox) closeDraft(d *draft, end ending) {
	s := segment{ending: end, position: in.position}
	for _, table := range d.used {
		l, p := in.lanes[table], &d.tables[table]
		s.parts = append(s.parts, part{
			partition: l.source.Partition(), columns: l.source.Table.Columns, start: l.end, count: p.count, records: p.records,
		})
	}
	data := s.encode()
	c := in.push(s, int64(len(data)))
	c.data, c.first = data, d.first
	d.reset()
	in.aheadBytes += c.size
	if end == atConsistentCheckpoint {
		in.aheadBytes = 0
	}
}

// isFullAhead reports whether the segments that no batch can read yet should be written. The caller holds in.mu.
func (in *Inbox) isFullAhead() bool { return in.aheadBytes >= min(in.cfg.Buffer/4, maxAheadBytes) }

func (w writer) Full() bool {
	w.in.mu.Lock()
	defer w.in.mu.Unlock()
	return !w.in.inconsistent && w.in.bytes > w.in.cfg.Buffer
}

func (w writer) Wait(ctx context.Context) error {
	for w.Full() {
		select {
		case <-w.in.room:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return nil
}

func (w writer) Save(ctx context.Context, state []byte) error {
	return w.in.writeAhead(ctx, func(n *note) {
		n.State = state
		n.Load = nil
		n.Restored = false
	})
}

func (w writer) Durable() uint64 {
	w.in.mu.Lock()
	defer w.in.mu.Unlock()
	return w.in.durable
}

// writeAhead writes the whole log to the store with its note, which edit may change, and frees the log's memory.
func (in *Inbox) writeAhead(ctx context.Context, edit func(*note)) error {
	in.writing.Lock()
	defer in.writing.Unlock()
	progress := ""
	if copying := in.receiver.Status().Copy; copying != nil {
		progress = copying.String()
	}
	in.mu.Lock()
	in.closeTail()
	n, unwritten := in.note, slices.DeleteFunc(slices.Clone(in.pending), func(c *closed) bool { return c.data == nil })
	n.Position = in.position
	n.Segments = in.whole
	n.Progress = progress
	write := pebblestate.Input{Log: in.name, Segments: segmentsToWrite(unwritten)}
	in.aheadBytes = 0
	in.mu.Unlock()
	compressBulk(write.Segments, unwritten)
	if edit != nil {
		edit(&n)
	}
	write.Note = n.encode()
	if err := in.write(ctx, write); err != nil {
		return err
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, c := range unwritten {
		c.data = nil
	}
	in.note = n
	in.noteDurable(n.Position, n.Segments, true)
	return nil
}

// segmentsToWrite returns those of the given segments that the store may lack. The caller holds Inbox.mu.
func segmentsToWrite(all []*closed) (segments []pebblestate.InputSegment) {
	for _, c := range all {
		if c.data != nil {
			segments = append(segments, pebblestate.InputSegment{Number: c.number, Data: c.data})
		}
	}
	return segments
}

// noteDurable records that the store has the checkpoint at position, which follows the given number of segments. ofNote
// says that the position comes from a note. It then replaces a position with the same number of segments, because it is
// the later one. The caller holds in.mu.
func (in *Inbox) noteDurable(position, segments uint64, ofNote bool) {
	if segments > in.durableAt || ofNote && segments == in.durableAt {
		in.durable, in.durableAt = position, segments
	}
}

// write retries a write until it succeeds or fails permanently. The executor reopens a store that has failed.
func (in *Inbox) write(ctx context.Context, write pebblestate.Input) error {
	return writeDurably(ctx, in.cfg.DB, in.cfg.Wake, write)
}

// writeDurably is Inbox.write. wake asks for the store to be reopened.
func writeDurably(ctx context.Context, db func() *pebblestate.DB, wake func(), write pebblestate.Input) error {
	pauses := delay.Doubling(minRetry, maxRetry)
	for {
		err := pebblestate.WriteInput(ctx, db(), write)
		reopens := errors.Is(err, pebblestate.ErrClosed) || errors.Is(err, pebblestate.ErrUnknownOutcome)
		if err == nil || !reopens && batch.KindOf(err) == batch.Permanent {
			return err
		}
		wake()
		if delay.Sleep(ctx, pauses.NextBackOff()) != nil {
			return err
		}
	}
}
