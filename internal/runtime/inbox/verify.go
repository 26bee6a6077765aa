package inbox

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/op/replica"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
)

// Verified is the result of comparing a stored table with the database's.
type Verified struct {
	Source string
	Txid   batch.Txid // the txid of the stored rows
	// These count rows. Missing ones are only in the database, and extra ones only in the store.
	Equal, Missing, Extra, Changed int64
	// Examples describes up to MaxExamples of the rows that differ, a line each.
	Examples []string
}

// MaxExamples limits Verified.Examples.
const MaxExamples = 100

// comparison compares one table of a snapshot with records.
type comparison struct {
	plan.Comparison
	snap   *pebblestate.Snapshot
	source *plan.Received
	close  func()
	within receiver.RangeFilter // nil for all rows
}

// newComparison returns a comparison that sorts in db's directory. budget limits its memory, and 0 selects a default.
func newComparison(db *pebblestate.DB, snap *pebblestate.Snapshot, source *plan.Received, budget int64) *comparison {
	const defaultBudget = 128 << 20
	pool := spill.NewPool(spill.Limits{Budget: cmp.Or(budget, defaultBudget)}, 1, func() (spill.File, error) {
		file, err := db.NewSpillFile()
		if err != nil {
			return nil, err
		}
		return file, nil
	})
	return &comparison{Comparison: source.NewComparison(pool.NewSpace(), snap.Shards()), snap: snap, source: source, close: pool.Close}
}

func (c *comparison) compare(ctx context.Context, yield func(plan.RowDifference) error) (equal int64, _ error) {
	return c.Compare(func(shard int, take func(key, row []byte) error) error {
		take = c.limited(take)
		for row, err := range c.snap.ScanShard(ctx, c.source.State, shard, nil, nil) {
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return err
			}
			if err := take(row.Key, row.Value); err != nil {
				return err
			}
		}
		return ctx.Err()
	}, yield)
}

// verify compares the table with the records that feed passes to add, and closes the comparison.
func (c *comparison) verify(ctx context.Context, feed func(add func(record []byte) error) error) (v Verified, err error) {
	defer c.close()
	if err := feed(c.Add); err != nil {
		return v, err
	}
	v = Verified{Source: c.source.Table.Source, Txid: c.snap.Txid()}
	v.Equal, err = c.compare(ctx, func(d plan.RowDifference) error {
		v.add(d)
		return nil
	})
	slices.Sort(v.Examples)
	return v, err
}

func (v *Verified) add(d plan.RowDifference) {
	var how string
	switch {
	case !d.InStore:
		v.Missing++
		how = "only in the database"
	case !d.InDatabase:
		v.Extra++
		how = "not in the database"
	default:
		v.Changed++
	}
	if len(v.Examples) < MaxExamples {
		row, values := d.Describe()
		v.Examples = append(v.Examples, row+": "+cmp.Or(how, values))
	}
}

// VerifyStopped compares a table of a stopped pipeline with the database's present rows.
func VerifyStopped(ctx context.Context, db *pebblestate.DB, env receiver.Env, source *plan.Received) (Verified, error) {
	snap, err := db.Snapshot()
	if err != nil {
		return Verified{}, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	notes, err := readNotes(ctx, snap)
	if err != nil {
		return Verified{}, err
	}
	if !notes[source.Server.Name()].Tables[source.Table.Source].suits(source) {
		return Verified{}, batch.NewError(batch.Permanent, batch.CodePlanChanged, "compare",
			errors.New("table "+source.Table.Source+" has not been copied as it is declared now"), "run the pipeline first")
	}
	return newComparison(db, snap, source, 0).verify(ctx, func(add func([]byte) error) error {
		return source.Server.Snapshot(ctx, env, []receiver.Table{source.Table}, func(_ int, record []byte) error { return add(record) })
	})
}

var errBlocked = phrase.NewError(batch.Transient, batch.CodeLoading, "compare",
	errors.New("the pipeline is waiting for the copy of a table"),
	phrase.Of("try again later; %s shows the progress", cmdline.Status))

// Verify compares the tables of some sources with the database's, while batches run. It ignores those of other inboxes.
// Both sides are compared as of the same transaction, so writes cause no differences. It first waits for any resync of
// the tables.
func (in *Inbox) Verify(ctx context.Context, sources []string) ([]Verified, error) {
	lanes := in.lanesOf(sources)
	if len(lanes) == 0 {
		return nil, nil
	}
	ctx, cancel := in.whileOpen(ctx)
	defer cancel()
	if err := await(ctx, func() (bool, error) { return in.areCurrent(lanes) }); err != nil {
		return nil, err
	}
	if in.Blocked() {
		return nil, errBlocked
	}
	f, err := in.startFork(sourcesOf(lanes))
	if err != nil {
		return nil, err
	}
	defer f.close()
	if err := f.awaitCopies(ctx); err != nil {
		return nil, err
	}
	snap, position, err := in.snapshotAfter(ctx, f)
	if err != nil {
		return nil, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	changes, err := f.changesUpTo(ctx, f.changes, position)
	if err != nil {
		return nil, err
	}
	f.stop()
	incomplete, err := f.incomplete()
	if err != nil {
		return nil, err
	}
	all := make([]Verified, len(lanes))
	for table, l := range lanes {
		if s, is := incomplete[l.Name]; is {
			return nil, batch.NewError(batch.Transient, batch.CodeUnavailable, "compare",
				errors.New("table "+l.Name+" has changed during the comparison: "+s.Cause), "try again")
		}
		if err := checkCurrent(ctx, snap, l.source); err != nil {
			return nil, err
		}
		all[table], err = newComparison(in.cfg.DB(), snap, l.source, in.cfg.Spill).verify(ctx, func(add func([]byte) error) error {
			return f.readTable(ctx, table, changes, add)
		})
		if err != nil {
			return nil, err
		}
	}
	return all, nil
}

// areCurrent reports whether none of the given tables is suspended. It returns an error if a suspension may never end,
// because the table has a fault or its resync has failed.
func (in *Inbox) areCurrent(lanes []*lane) (bool, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	for _, l := range lanes {
		switch s := l.State().Suspension; {
		case s == nil:
		case s.Faulty() && l.Logged() != nil:
			return false, FaultError(l.Name, s)
		case in.resync == nil:
			return false, in.resyncFailure
		default:
			return false, nil
		}
	}
	return true, nil
}

// checkCurrent fails if a table is suspended in a snapshot.
func checkCurrent(ctx context.Context, snap *pebblestate.Snapshot, source *plan.Received) error {
	s, err := replica.SuspensionOf(ctx, snap.Get, source)
	if s == nil {
		return err
	}
	return batch.NewError(batch.Transient, batch.CodeLoading, "compare",
		errors.New("table "+source.Table.Source+" was suspended during the comparison: "+s.Cause), "try again")
}

// readTable passes the copy of a table to add, followed by that table's records in changes.
func (f *fork) readTable(ctx context.Context, table int, changes extent, add func(record []byte) error) error {
	own := func(of int, record []byte) error {
		if of != table {
			return nil
		}
		return add(record)
	}
	if err := f.spool.records(ctx, f.copies[table], own); err != nil {
		return err
	}
	return f.spool.records(ctx, changes, own)
}

// snapshotAfter waits until the batches have reached the position of a fork's copies. It returns a snapshot, and the
// server position that corresponds to the snapshot's rows.
func (in *Inbox) snapshotAfter(ctx context.Context, f *fork) (_ *pebblestate.Snapshot, position uint64, _ error) {
	err := await(ctx, func() (bool, error) { return in.appliedPosition() >= f.point, context.Cause(f.running) })
	if err != nil {
		return nil, 0, err
	}
	snap, err := in.cfg.DB().Snapshot()
	if err != nil {
		return nil, 0, err
	}
	if position, err = in.lastRead(ctx, snap); err != nil {
		return nil, 0, errors.Join(err, snap.Close())
	}
	return snap, max(position, f.point), nil
}

// lastRead returns the position of the last segment that the batches of a snapshot have read, or 0.
func (in *Inbox) lastRead(ctx context.Context, snap *pebblestate.Snapshot) (position uint64, _ error) {
	read, err := pebblestate.InputRead(ctx, snap, in.name)
	if err != nil || read == 0 {
		return 0, err
	}
	data, _, err := storedSegment(snap, in.name, read-1)
	if err != nil {
		return 0, err
	}
	s, err := decodeSegment(data)
	if err != nil {
		return 0, corrupt(in.name, err)
	}
	return s.position, nil
}

// whileOpen returns a context that also ends when the receiver has stopped.
func (in *Inbox) whileOpen(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		select {
		case <-in.stopped:
			cancel(in.closedError())
		case <-ctx.Done():
		}
	}()
	return ctx, func() { cancel(nil) }
}
