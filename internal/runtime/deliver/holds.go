package deliver

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/client/sinkport"
	"github.com/tridentd/tridentd/internal/op/upsert"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/compute"
)

// This file has the checks that run when a sink's output begins and ceases to be held back: whether a failed batch can
// be withdrawn, and whether a destination needs only the changes that it has missed.

// ErrEmptied is wrapped by the error for a sink whose destination has lost all its rows.
var ErrEmptied = errors.New("the destination has been emptied or created again, and lacks the rows that the sink has written")

// NeedsRepair reports whether the error of a sink says that its destination takes no rows until somebody corrects it.
func NeedsRepair(err error) bool {
	switch batch.CodeOf(err) {
	case batch.CodeUnauthorized:
		return true
	case batch.CodeConfiguration, batch.CodeTopicMissing:
		return batch.KindOf(err) == batch.Permanent
	}
	return false
}

// isUnwritable reports whether an error says that a destination needs repair or is locked.
func isUnwritable(err error) bool { return NeedsRepair(err) || errors.Is(err, sinkport.ErrLocked) }

// lockWait is how long a batch waits for a lock in the destination of a sink that can be held. It exceeds PostgreSQL's
// default deadlock_timeout, after which the server cancels an autovacuum that is in the way.
const lockWait = 1500 * time.Millisecond

// limitLockWaits applies lockWait to a sink, if the run can hold it.
func (c *Targets) limitLockWaits(t *target) {
	if limiter, ok := sinkport.As[sinkport.LockLimiter](t.Sink); ok && c.canHold(t) {
		limiter.LimitLockWaits(lockWait)
	}
}

// canHold reports whether the run holds a sink, and continues, if its destination needs repair.
func (c *Targets) canHold(t *target) bool { return c.cfg.HoldsBroken && hasState(c.cfg.Plan, t.name) }

// FollowsSchema reports whether a pipeline has follow_schema, under which a fault of a destination holds its sink.
func FollowsSchema(p *plan.Plan) bool {
	return slices.ContainsFunc(p.Sources, func(s *plan.Source) bool { return s.Received != nil && s.Received.Table.Follows })
}

// hasState reports whether a sink is in SQL and its rows can change. Only such a sink can be held.
func hasState(p *plan.Plan, sink string) bool {
	def := p.Definition.Sink(sink)
	return def != nil && def.State != ""
}

// Untouched reports whether a batch of a pipeline in SQL can be replaced by another after its delivery has failed. That
// requires that no sink has committed the batch. An at-least-once sink may have received a part of it, but only if its
// rows never change, so that none would have to be retracted.
func (c *Targets) Untouched(ctx context.Context, txid batch.Txid, res *compute.Result) (bool, error) {
	c.delivering.Lock()
	defer c.delivering.Unlock()
	for i, t := range c.sinks {
		if !t.claimed {
			// The fault that has failed the delivery, such as a missing table, may fail the claim too.
			if err := t.claim(ctx, c.epoch); err != nil && (t.inDoubt || !isUnwritable(err)) {
				return false, err
			}
		}
		hasFailed := t.name == c.failed || t.interrupted == txid
		sentEarlier := txid == c.recovered && res.Outputs[i] != nil
		mayHaveChanges := (hasFailed || sentEarlier) && t.repeats() && hasState(c.cfg.Plan, t.name)
		if t.progress.Txid >= txid || mayHaveChanges {
			return false, nil
		}
	}
	return true, nil
}

// Withdrawn says that the recorded batches have been discarded, so that new ones will have their txids.
func (c *Targets) Withdrawn() {
	c.recovered = 0
	c.offered.Store(0)
}

// Recheck schedules a check of each named sink's destination, for the next batch that does not hold the sink.
func (c *Targets) Recheck(sinks []string) {
	for _, t := range c.sinks {
		if slices.Contains(sinks, t.name) {
			t.unchecked = true
		}
	}
}

// Suspect marks sinks whose destinations have failed, and whose tables may therefore get replaced. An empty table
// counts as data loss only for those sinks, because a table's readers may also delete the rows that they have
// processed.
func (c *Targets) Suspect(sinks ...string) {
	for _, t := range c.sinks {
		if slices.Contains(sinks, t.name) {
			t.suspected = true
		}
	}
}

// checkResumed checks the destinations of the sinks whose hold ends with a batch, even if it has no rows for them.
func (c *Targets) checkResumed(ctx context.Context, head compute.Head, res *compute.Result) error {
	held := res.Job.HeldSinks
	c.Recheck(held)
	for i, t := range c.sinks {
		// Another sink may have a recovered batch, whose failure would then stop the run.
		postponed := res.Job.Txid == c.recovered && res.Outputs[i] == nil
		if !t.unchecked || t.releaser != nil || postponed || slices.Contains(held, t.name) {
			continue
		}
		if err := c.checkDestination(ctx, t, head.Given[i]); err != nil {
			c.failed = t.name
			return err
		}
		t.unchecked = false
		t.suspected = false
	}
	return nil
}

func (c *Targets) checkDestination(ctx context.Context, t *target, given compute.Given) error {
	if !t.claimed {
		if err := t.claim(ctx, c.epoch); err != nil {
			return err
		}
	}
	emptied, err := c.isEmptied(ctx, t, given)
	if err != nil {
		t.claimed = false
		return t.blame(err)
	}
	if emptied {
		t.claimed = false // the user may restore the table and its progress
		advice := phrase.Of("to write all rows again, give the sink another name, keep its destination, and reload")
		if c.cfg.Plan.SinkTraits[t.name].Rows != "" {
			advice = phrase.Of("%s; or stop the pipeline and %s", advice, cmdline.ResetSink(t.name).Run())
		}
		return t.blame(phrase.NewError(batch.Permanent, batch.CodeSinkBehind, "", ErrEmptied, advice))
	}
	return nil
}

// isEmptied reports whether a destination has lost its progress, or is an empty table that should have rows. A table of
// changes may be empty, because its readers can delete what they have processed.
func (c *Targets) isEmptied(ctx context.Context, t *target, given compute.Given) (bool, error) {
	if t.progress.Txid == 0 {
		return given.Txid > 0, nil
	}
	def := c.cfg.Plan.Definition.Sink(t.name)
	table, isTable := sinkport.As[sinkport.Readable](t.Sink)
	matchesStore := t.progress.Txid == given.Txid && given.Txid > t.inherited.Txid && generationOf(c.store()) == 0
	if !t.suspected || !isTable || !def.Upserts || !matchesStore {
		return false, nil
	}
	if empty, err := table.IsEmpty(ctx); err != nil || !empty {
		return false, err
	}
	return c.hasSettledRows(ctx, def.State)
}

// hasSettledRows reports whether the state of a sink that upserts has a row that is written and will not be sent again.
func (c *Targets) hasSettledRows(ctx context.Context, state string) (bool, error) {
	snap, err := c.store().Snapshot()
	if err != nil {
		return false, err
	}
	defer snap.Close() //nolint:errcheck // it only reads
	for stored, err := range snap.Scan(ctx, state, nil, nil) {
		if err != nil {
			return false, err
		}
		if row, err := upsert.Settled(stored.Value); err != nil || len(row) > 0 {
			return len(row) > 0, err
		}
	}
	return false, nil
}
