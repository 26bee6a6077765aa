package inbox

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/lifecycle"
	"github.com/tridentd/tridentd/pebblestate"
)

// Staged copies the tables that the next version of a pipeline adds or declares differently, while the running version
// continues. A fill reads the records, and stores the tables. Only Sources and Status may be called concurrently.
type Staged struct {
	in     *Inbox
	all    []*plan.Received // the sources of the next version
	copied []*plan.Received
	fork   atomic.Pointer[fork]

	failures int       // the number of forks that have failed
	retryAt  time.Time // zero unless the fork has failed

	read     int64  // the offset of the first unread change in the fork's spool; 0 until Ready has returned true
	position uint64 // the server position that the batches had reached at the last call of Ready or ReadChanges
}

// stagedAttempts is how often a copy for a reload is tried, and stagedRetry the pause in between.
const (
	stagedAttempts = 5
	stagedRetry    = time.Second
)

// Stage begins to copy the tables that the next version of the pipeline needs. sources are all of that version's
// sources for this server, and those that outdated names are copied in any case. It returns nil if no table needs a
// copy, if this version reads none, if no batch can run at present, or if the server has changed. The next version then
// loads its tables itself.
func (in *Inbox) Stage(ctx context.Context, sources []*plan.Received, outdated []string) (*Staged, error) {
	snap, err := in.cfg.DB().Snapshot()
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	copied := slices.DeleteFunc(slices.Clone(sources), func(s *plan.Received) bool {
		lost, _, _ := replica.Unloaded(ctx, snap.Get, s) // after an error, all columns count as lost
		return in.hasRowsFor(s) && len(lost) == 0 && !slices.Contains(outdated, s.Table.Source)
	})
	if len(copied) == 0 || len(in.lanes) == 0 || !sources[0].Server.Same(in.cfg.Server) {
		return nil, nil
	}
	if err := in.awaitCopied(ctx); err != nil || in.Blocked() {
		return nil, err
	}
	f, err := in.startFork(copied)
	if err != nil {
		return nil, err
	}
	s := &Staged{in: in, all: sources, copied: copied}
	s.fork.Store(f)
	return s, nil
}

// awaitCopied waits for the batch that takes over the tables which the previous reload has copied. It gives up if that
// takes so long that the batch may be failing.
func (in *Inbox) awaitCopied(ctx context.Context) error {
	const patience = 10 * time.Second
	began := time.Now() // clock: either way, the tables get the same rows
	return await(ctx, func() (bool, error) {
		in.mu.Lock()
		defer in.mu.Unlock()
		isDue := in.tables.Reached(lifecycle.Copied) && !in.tables.Reached(lifecycle.Loaded)
		return !isDue || time.Since(began) > patience, nil // clock: either way, the tables get the same rows
	})
}

// hasRowsFor reports whether a source of the next version can continue a table of this one.
func (in *Inbox) hasRowsFor(s *plan.Received) bool {
	l := in.byPart[s.Partition()]
	if l == nil {
		return false
	}
	was := declarationOf(l.source, 0)
	in.mu.Lock()
	defer in.mu.Unlock()
	return was.suits(s) || was.narrowsTo(s) && l.Logged() == nil
}

// Sources names the sources that are being copied.
func (s *Staged) Sources() (names []string) {
	for _, source := range s.copied {
		names = append(names, source.Table.Source)
	}
	return names
}

// Status returns the progress of the copy.
func (s *Staged) Status() receiver.Status { return s.fork.Load().receiver.Status() }

// Ready reports whether the copies are finished, and the committed batches have reached their position. Nothing may be
// read before it has returned true.
func (s *Staged) Ready(ctx context.Context) (bool, error) {
	f := s.fork.Load()
	if err := context.Cause(f.running); err != nil {
		return false, s.retry(err)
	}
	if !isClosed(f.copied) {
		return false, nil
	}
	position, err := s.committedPosition(ctx)
	if err != nil || position < f.point {
		return false, err
	}
	s.read = max(s.read, f.changes)
	s.position = position
	return true, nil
}

// CopySize returns how many records ReadCopy passes on, and about how large they are. table is an index in Sources.
func (s *Staged) CopySize(table int) (records, bytes int64) {
	f := s.fork.Load()
	return f.counts[table], f.copies[table].to - f.copies[table].from
}

// ReadCopy passes the copy of a table to yield: a record that empties the table, and then its rows. It may be repeated. A
// chunk is valid only during the call, and its records have no offsets.
func (s *Staged) ReadCopy(ctx context.Context, table int, yield func(*batch.Chunk) error) error {
	f := s.fork.Load()
	return s.pass(ctx, f, f.copies[table], func(_ string, c *batch.Chunk) error { return yield(c) })
}

// ReadChanges passes the unread changes after the copies to yield, up to the position of the committed batches. Once the
// inbox is closed, they give the tables exactly the rows that belong to the last txid. Chunks are as in ReadCopy.
func (s *Staged) ReadChanges(ctx context.Context, yield func(source string, c *batch.Chunk) error) error {
	f := s.fork.Load()
	if err := context.Cause(f.running); err != nil {
		return err
	}
	if isClosed(s.in.stopped) {
		var cancel context.CancelFunc
		ctx, cancel = withForkTimeout(ctx)
		defer cancel()
	}
	position, err := s.committedPosition(ctx)
	if err != nil {
		return err
	}
	changes, err := f.changesUpTo(ctx, s.read, position)
	if err != nil {
		return err
	}
	if err := s.pass(ctx, f, changes, yield); err != nil {
		return err
	}
	s.read = changes.to
	s.position = position
	return s.suspendIncomplete(f, yield)
}

// suspendIncomplete passes a record that suspends each table of which the fork has missed a range. The next version
// resyncs that range.
func (s *Staged) suspendIncomplete(f *fork, yield func(string, *batch.Chunk) error) error {
	incomplete, err := f.incomplete()
	if err != nil {
		return err
	}
	for _, source := range s.copied {
		suspension, is := incomplete[source.Table.Source]
		if !is {
			continue
		}
		record := batch.Record{Value: replica.SuspendRecord(suspension)}
		if err := yield(source.Table.Source, &batch.Chunk{Fields: source.Table.Columns, Records: []batch.Record{record}}); err != nil {
			return err
		}
	}
	return nil
}

// committedPosition returns the server position that the committed batches have reached. It also checks the store,
// which may have a batch that the inbox has not been notified of.
func (s *Staged) committedPosition(ctx context.Context) (uint64, error) {
	snap, err := s.in.cfg.DB().Snapshot()
	if err != nil {
		return 0, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	stored, err := s.in.lastRead(ctx, snap)
	return max(stored, s.in.appliedPosition(), s.position), err
}

// retry replaces a fork that has failed before any of its records was read, or else returns the failure.
func (s *Staged) retry(failure error) error {
	counts := !errors.Is(failure, receiver.ErrResubscribing) // that lasts as long as the server's oldest transaction
	if s.read > 0 || batch.KindOf(failure) == batch.Permanent || counts && s.failures+1 == stagedAttempts {
		return failure
	}
	if s.retryAt.IsZero() {
		if counts {
			s.in.cfg.Logger.Warn("a copy has failed, and is retried", "error", failure)
		}
		s.retryAt = time.Now().Add(stagedRetry) // clock: it only delays a retry
	}
	if time.Now().Before(s.retryAt) { // clock: it only delays a retry
		return nil
	}
	f, err := s.in.startFork(s.copied)
	if err != nil {
		return err
	}
	if counts {
		s.failures++
	}
	s.retryAt = time.Time{}
	s.fork.Swap(f).close()
	return nil
}

// pass passes the records of an extent in chunks.
func (s *Staged) pass(ctx context.Context, f *fork, e extent, yield func(string, *batch.Chunk) error) error {
	var chunk batch.Chunk
	var data []byte // the bytes of the chunk's records
	current := 0
	flush := func() error {
		if len(chunk.Records) == 0 {
			return nil
		}
		table := &s.copied[current].Table
		chunk.Fields = table.Columns
		err := yield(table.Source, &chunk)
		chunk.Records = chunk.Records[:0]
		data = data[:0]
		return err
	}
	err := f.spool.records(ctx, e, func(table int, record []byte) error {
		if table != current || len(data) >= segmentBytes {
			if err := flush(); err != nil {
				return err
			}
			current = table
		}
		data = append(data, record...)
		chunk.Records = append(chunk.Records, batch.Record{Value: data[len(data)-len(record):]})
		return nil
	})
	if err != nil {
		return err
	}
	return flush()
}

// Prepare is called after the last ReadChanges, and before the store switches. The pending records of a copied table do not
// apply to its new rows. An inbox skips them if the table's declaration has changed, so Prepare clears the stored
// declarations that would still fit. After a crash on either side of the switch, those tables are loaded again.
func (s *Staged) Prepare(ctx context.Context) error {
	db := s.in.cfg.DB()
	notes, err := notesOf(ctx, db)
	if err != nil {
		return err
	}
	n := notes[s.in.name]
	cleared := false
	for _, source := range s.copied {
		if d := n.Tables[source.Table.Source]; d.suits(source) || d.narrowsTo(source) {
			d.Layout = ""
			d.Columns = nil
			n.Tables[source.Table.Source] = d
			cleared = true
		}
	}
	if !cleared {
		return nil
	}
	return pebblestate.WriteInput(ctx, db, pebblestate.Input{Log: s.in.name, Note: n.encode()})
}

// Finish lets the next version continue the tables where ReadChanges has left them. It is called after the store has
// switched to that version, and before its inbox is opened. If it fails, or is never called, that inbox loads the tables.
func (s *Staged) Finish(ctx context.Context) error {
	cfg := s.in.cfg
	cfg.Sources = s.all
	cfg.staged = s.Sources()
	head, err := cfg.DB().Store().Load(ctx)
	if err != nil {
		return err
	}
	next, err := Open(ctx, cfg, head.Positions)
	if err != nil {
		return err
	}
	ctx, cancel := withForkTimeout(ctx) // no executor would reopen a store that fails
	defer cancel()
	return next.join(ctx, s.fork.Load(), s.read, s.position, func(recordFunc) error { return nil })
}

// Close ends the copy and frees its space. It must be called once.
func (s *Staged) Close() {
	s.fork.Load().close()
	// If the old version continues, its receiver stops the server from sending the new tables when it starts again.
	_ = s.in.interrupt(context.Background(), func(context.Context) error { return nil })
}
