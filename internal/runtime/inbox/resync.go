package inbox

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/client/receiver"
	"github.com/tridentd/tridentd/internal/plan"
)

// resync is one attempt to end the suspension of some tables. Their stored rows do not change while they are suspended,
// so it can compare them with a copy in the background. It then logs the differences, followed by the changes since the
// copy.
type resync struct {
	lanes  []*lane
	ranges []string // one for each lane: see receiver.Suspension
	cancel context.CancelCauseFunc
	fork   *fork // nil until it has started; guarded by Inbox.mu
}

var errSuperseded = errors.New("the resync is superseded")

// abandon ends the resync if it includes a table. r may be nil.
func (r *resync) abandon(l *lane) {
	if r != nil && slices.Contains(r.lanes, l) {
		r.cancel(errSuperseded)
	}
}

// maxResyncRetry limits the pause after a failed resync. Each attempt may read whole tables.
const maxResyncRetry = time.Minute

// resyncAll resyncs the suspended tables that have no fault, until ctx ends.
func (in *Inbox) resyncAll(ctx context.Context) {
	pauses := delay.Doubling(minRetry, maxResyncRetry)
	for {
		select {
		case <-in.resyncDue:
		case <-ctx.Done():
			return
		}
		err := in.resyncOnce(ctx)
		in.mu.Lock()
		previous := in.resyncFailure
		in.resync = nil
		in.resyncFailure = err
		in.mu.Unlock()
		if err == nil {
			pauses.Reset()
			continue
		}
		if previous == nil || previous.Error() != err.Error() {
			in.cfg.Logger.Warn("a resync has failed, and is retried", "error", err)
		}
		if delay.Sleep(ctx, pauses.NextBackOff()) != nil {
			return
		}
		signal(in.resyncDue)
	}
}

// resyncOnce resyncs all tables that need it together. It returns nil if it is cancelled.
func (in *Inbox) resyncOnce(ctx context.Context) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	r := &resync{cancel: cancel}
	in.mu.Lock()
	in.closeTail()
	for _, l := range in.lanes {
		if in.streaming && l.NeedsResync() {
			r.lanes = append(r.lanes, l)
			r.ranges = append(r.ranges, l.Logged().Range)
		}
	}
	in.resync = r
	in.mu.Unlock()
	if r.lanes == nil {
		return nil
	}
	err := in.runResync(ctx, r)
	if ctx.Err() != nil {
		return nil
	}
	return err
}

func (in *Inbox) runResync(ctx context.Context, r *resync) error {
	tables, err := r.tables()
	if err != nil {
		return err
	}
	f, err := in.startForkOf(sourcesOf(r.lanes), tables)
	if err != nil {
		return err
	}
	defer f.close()
	in.mu.Lock()
	r.fork = f
	in.mu.Unlock()
	if err := f.awaitCopies(ctx); err != nil {
		return err
	}
	repairs, err := in.newSpool()
	if err != nil {
		return err
	}
	defer repairs.close()
	for table, l := range r.lanes {
		err := in.findRepairs(ctx, f, table, l, tables[table].Range, repairs)
		if errors.Is(err, errNeedsWholeTable) {
			return in.RequestLoad(ctx, []string{tables[table].Source})
		}
		if err != nil {
			return err
		}
	}
	if err := cmp.Or(repairs.flush(), f.catchUp(ctx)); err != nil {
		return err
	}
	return in.interrupt(ctx, func(context.Context) error {
		return in.join(ctx, f, f.changes, f.point, func(add recordFunc) error {
			return repairs.records(ctx, extent{to: repairs.size()}, add)
		})
	})
}

func sourcesOf(lanes []*lane) (sources []*plan.Received) {
	for _, l := range lanes {
		sources = append(sources, l.source)
	}
	return sources
}

// findRepairs compares a stored table with its copy, and adds the records that make them equal to repairs. within
// limits the comparison to a range, and may be nil.
func (in *Inbox) findRepairs(ctx context.Context, f *fork, table int, l *lane, within *receiver.Range, repairs *spool) error {
	settled, err := in.awaitSettled(ctx, l, within != nil)
	if err != nil {
		return err
	}
	if !settled && within != nil {
		return errNeedsWholeTable
	}
	if !settled { // the copy then replaces whatever the pending records leave
		return f.spool.records(ctx, f.copies[table], repairs.add)
	}
	db := in.cfg.DB()
	snap, err := db.Snapshot()
	if err != nil {
		return err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	c := newComparison(db, snap, l.source, in.cfg.Spill)
	defer c.close()
	if err := c.limitTo(within); err != nil {
		return err
	}
	if err := f.spool.records(ctx, f.copies[table], func(_ int, record []byte) error { return c.Add(record) }); err != nil {
		return err
	}
	var differing int64
	equal, err := c.compare(ctx, func(d plan.RowDifference) error {
		differing++
		return repairs.add(table, d.Repair)
	})
	if err == nil {
		in.cfg.Logger.Info("a table is compared with its copy", "table", l.Name, "equal", equal, "different", differing)
	}
	return err
}

// awaitSettled waits until batches have applied all changes of a suspended table's rows. It returns false if they are
// blocked, or take so long that they may be paused or failing. For a range it waits however long they take, because the
// batch before it may be the load of the table.
func (in *Inbox) awaitSettled(ctx context.Context, l *lane, inRange bool) (settled bool, err error) {
	const patience = 10 * time.Second
	began := time.Now() // clock: either way, the table gets the same rows
	err = await(ctx, func() (bool, error) {
		in.mu.Lock()
		defer in.mu.Unlock()
		settled = l.IsSettled()
		if inRange { // the changes after the last mark are outside the range
			settled = !l.HasMarks()
			return settled || in.tables.Blocked(), nil
		}
		return settled || in.tables.Blocked() || time.Since(began) > patience, nil // clock: either way, the table gets the same rows
	})
	return settled, err
}

// Resyncing returns the status of the receiver that copies the suspended tables, which is zero if there is none, and
// why the last attempt has failed.
func (in *Inbox) Resyncing() (_ receiver.Status, failure error) {
	in.mu.Lock()
	var f *fork
	if in.resync != nil {
		f = in.resync.fork
	}
	failure = in.resyncFailure
	in.mu.Unlock()
	if f == nil {
		return receiver.Status{}, failure
	}
	return f.receiver.Status(), failure
}

// sync is Receiver.Sync. In a bounded run it also waits for the end of all suspensions, and fails if one cannot end.
func (in *Inbox) sync(ctx context.Context) error {
	for {
		if err := in.receiver.Sync(ctx); err != nil || !in.cfg.Bounded {
			return err
		}
		if done, _ := in.resynced(); done {
			return in.lastingFault(ctx)
		}
		if err := await(ctx, in.resynced); err != nil {
			return err
		}
	}
}

// resynced reports whether no table awaits a resync at the last consistent checkpoint. It fails if none can succeed.
func (in *Inbox) resynced() (bool, error) {
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.resyncFailure != nil && batch.KindOf(in.resyncFailure) == batch.Permanent {
		return false, in.resyncFailure
	}
	return !slices.ContainsFunc(in.lanes, func(l *lane) bool {
		s := l.At(l.consistent)
		return s != nil && !s.Faulty()
	}), nil
}

// lastingFault returns the error for a table that has a fault and that a view or a sink reads, or nil.
// It first lets the other tables catch up.
func (in *Inbox) lastingFault(ctx context.Context) (fault error) {
	in.mu.Lock()
	position := in.position
	for _, l := range in.lanes {
		if s := l.Logged(); s.Faulty() && !l.Unread {
			fault = cmp.Or(fault, FaultError(l.Name, s))
		}
	}
	in.mu.Unlock()
	if fault == nil {
		return nil
	}
	err := await(ctx, func() (bool, error) {
		in.mu.Lock()
		blocked := in.tables.Blocked()
		marked := !slices.ContainsFunc(in.lanes, (*lane).HasMarks)
		in.mu.Unlock()
		return blocked || marked && in.appliedPosition() >= position, nil
	})
	return cmp.Or(err, fault)
}
