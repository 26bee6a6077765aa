package inbox

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/format/rowchange"
	"github.com/tridentd/tridentd/internal/plan"
)

// fork is a copy of some tables that is made in the background, followed by their changes. It is the receiver.Inbox of
// a receiver.Fork.
type fork struct {
	sources  []*plan.Received
	receiver receiver.Fork
	spool    *spool
	// running ends with the failure of the receiver as its cause.
	running context.Context
	stop    func()

	// copied is closed at the first consistent checkpoint. The fields below no longer change then.
	copied chan struct{}
	point  uint64   // the server position of that checkpoint
	copies []extent // by table
	counts []int64  // the number of records in each copy
	// changes is the offset in the spool at which the changes begin.
	changes int64

	mu       sync.Mutex // guards the fields below, and writes to the spool
	copying  int        // the table whose copy is the current transaction, or -1
	position uint64     // the server position of the last checkpoint
	whole    int64      // the size of the spool at that checkpoint
	state    []byte
}

// startFork begins to copy some tables. The caller must close the fork.
func (in *Inbox) startFork(sources []*plan.Received) (*fork, error) {
	return in.startForkOf(sources, plan.TablesOf(sources))
}

// startForkOf is like startFork, but takes the sources' tables separately, so that they can be limited to ranges.
func (in *Inbox) startForkOf(sources []*plan.Received, tables []receiver.Table) (*fork, error) {
	spool, err := in.newSpool()
	if err != nil {
		return nil, err
	}
	in.mu.Lock()
	state := in.note.State
	in.mu.Unlock()
	ctx, end := context.WithCancelCause(context.Background())
	f := &fork{
		sources: sources, receiver: in.receiver.Fork(state, tables), spool: spool, running: ctx,
		copied: make(chan struct{}), copies: make([]extent, len(sources)), counts: make([]int64, len(sources)), copying: -1,
	}
	var run sync.WaitGroup
	run.Go(func() { end(f.receiver.Run(ctx, f)) })
	f.stop = func() {
		end(errClosed)
		run.Wait()
	}
	return f, nil
}

func (f *fork) close() {
	f.stop()
	f.receiver.Close()
	f.spool.close()
}

// awaitCopies returns once all tables are copied.
func (f *fork) awaitCopies(ctx context.Context) error {
	select {
	case <-f.copied:
		return nil
	case <-f.running.Done():
		return context.Cause(f.running)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// incomplete returns, by source, the tables for which the fork has missed a range of rows.
func (f *fork) incomplete() (map[string]receiver.Suspension, error) {
	return f.receiver.Incomplete(f.Saved().State)
}

// catchUp returns once the fork has all that the server has committed by now.
func (f *fork) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(f.running, func() { cancel(context.Cause(f.running)) })()
	return f.receiver.Sync(ctx)
}

var errForkLags = batch.NewError(batch.Transient, batch.CodeTimeout, "copy",
	errors.New("the changes that follow the copy do not catch up with those of the other tables"), "try again")

// withForkTimeout limits the time for which batches wait for a fork that had already caught up.
func withForkTimeout(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, 30*time.Second, errForkLags)
}

// changesUpTo returns the changes from an offset in the spool up to a position, and waits for them if necessary.
func (f *fork) changesUpTo(ctx context.Context, from int64, position uint64) (extent, error) {
	if f.Durable() < position {
		if err := f.catchUp(ctx); err != nil {
			return extent{}, err
		}
	}
	f.mu.Lock()
	reached, all := f.position >= position, extent{from, f.whole}
	err := f.spool.flush()
	f.mu.Unlock()
	if err != nil {
		return extent{}, err
	}
	if !reached { // the position belongs to another server
		return extent{}, errForkLags
	}
	return f.spool.upTo(ctx, all, position)
}

// join hands the tables of a fork over to the inbox's receiver, which must not be running. It logs one transaction with
// three parts: the records that the function first adds, the fork's changes after the spool offset from, and a record
// that ends each table's suspension. The receiver takes over at its own position, or at the given one if that is later.
func (in *Inbox) join(ctx context.Context, f *fork, from int64, position uint64, first func(add recordFunc) error) error {
	w := writer{in}
	saved := w.Saved()
	position = max(position, saved.Position)
	waiting, cancel := withForkTimeout(ctx)
	defer cancel()
	changes, err := f.changesUpTo(waiting, from, position)
	if err != nil {
		return err
	}
	state, err := f.receiver.Join(saved.State, f.Saved().State, position)
	if err != nil {
		return err
	}
	tables := make([]int, len(f.sources))
	for i, s := range f.sources {
		tables[i] = slices.Index(in.cfg.Sources, s)
	}
	defer in.awaitBackground() //nolint:errcheck // a write remains only after another error
	add := func(table int, record []byte) error { return w.Append(ctx, tables[table], record) }
	if err := first(add); err != nil {
		return err
	}
	if err := f.spool.records(ctx, changes, add); err != nil {
		return err
	}
	for table := range f.sources {
		if err := add(table, (&rowchange.Change{Op: rowchange.Resume}).Append(nil)); err != nil {
			return err
		}
	}
	// The store must get the end of the transaction together with the state.
	if err := in.awaitBackground(); err != nil {
		return err
	}
	in.mu.Lock()
	in.addTransaction(receiver.Checkpoint{Position: saved.Position})
	in.mu.Unlock()
	return in.writeAhead(ctx, func(n *note) { n.State = state })
}

// recordFunc takes a record of one of a fork's tables. The record is valid only during the call.
type recordFunc = func(table int, record []byte) error

// The methods below implement receiver.Inbox.

func (f *fork) Append(_ context.Context, table int, record []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if rowchange.Op(record[0]) == rowchange.Load {
		f.copying = table
		f.copies[table].from = f.spool.size()
		f.counts[table] = 0
	}
	if table == f.copying {
		f.counts[table]++
	}
	return f.spool.add(table, record)
}

func (f *fork) Commit(_ context.Context, at receiver.Checkpoint) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.position = at.Position
	if f.spool.size() > f.whole {
		f.spool.checkpoint(at.Position)
		f.whole = f.spool.size()
	}
	if f.copying >= 0 {
		f.copies[f.copying].to = f.whole
		f.changes = f.whole
		f.copying = -1
	}
	if !at.Consistent || isClosed(f.copied) {
		return nil
	}
	if err := f.spool.flush(); err != nil {
		return err
	}
	f.point = at.Position
	close(f.copied)
	return nil
}

func (f *fork) Save(_ context.Context, state []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.state = state
	return nil
}

func (f *fork) Saved() receiver.Saved {
	f.mu.Lock()
	defer f.mu.Unlock()
	return receiver.Saved{State: f.state, Position: f.position}
}

// Durable lets the server forget all that has been received, because a fork does not survive a crash.
func (f *fork) Durable() uint64 { return f.Saved().Position }

func (*fork) Full() bool                 { return false }
func (*fork) Wait(context.Context) error { return nil }

func (*fork) Suspend(context.Context, map[string]receiver.Suspension) error {
	return errors.New("a fork cannot suspend a table")
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
