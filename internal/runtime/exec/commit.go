package exec

import (
	"context"
	"errors"
	"fmt"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/state"
	"github.com/tridentd/tridentd/txstate"
)

// committer makes results durable: it extends the ledger's chain, delivers to the targets, and writes the store last.
// It owns the targets. It needs no lock, because Open, Commit and Close never run concurrently, and record reads none
// of its fields.
type committer struct {
	*env
	line    *timeline
	epoch   batch.Epoch
	targets *targets
	schemas []state.Schema // new or changed schemas, which the next commit stores
}

// pending is a processed batch that waits for its commit.
type pending struct {
	*result
	took txstate.Durations
}

// record writes a batch's entry ahead of its commit.
func (c *committer) record(ctx context.Context, res *result, took txstate.Durations) error {
	e := c.ledgerEntry(res)
	e.Took = took
	// Once a target holds the batch, it must be able to commit here too.
	if err := c.db().Fits(c.commitOf(res, e)); err != nil {
		return err
	}
	if err := c.db().Store().Record(ctx, *e); err != nil {
		return err
	}
	c.line.setRecord(&record{Entry: *e})
	return nil
}

// commitOf is what a batch writes, without positions and schemas.
func (c *committer) commitOf(res *result, e *txstate.Entry) pebblestate.Commit {
	commit := pebblestate.Commit{Entry: *e, Sets: res.sets, Keep: c.plan.Ledger.Changes}
	for _, content := range res.job.contents {
		commit.Statics = append(commit.Statics, content.table)
	}
	return commit
}

// commit commits consecutive batches in one synced write. It returns their entries even if it fails, because a write
// of unknown outcome may turn out to have succeeded.
func (c *committer) commit(ctx context.Context, batches []pending) ([]*txstate.Entry, error) {
	began := c.cfg.Now()
	head, _ := c.line.state()
	chain := head.chain
	joined := map[batch.Partition]batch.Txid{}
	entries, commits := make([]*txstate.Entry, len(batches)), make([]pebblestate.Commit, len(batches))
	for i, b := range batches {
		e := c.ledgerEntry(b.result)
		chain = Chain(chain, e)
		e.Chain, e.Committed, e.Took = chain, began, b.took
		entries[i], commits[i] = e, c.commitOf(b.result, e)
		commits[i].Positions = c.positionsOf(e, b.carry.times, joined)
	}
	commits[0].Schemas = c.schemas
	if c.targets.delivers() {
		if invariant.Enabled {
			invariant.Check(c.line.record(head.txid+1) != nil, "txid %d is delivered before it is recorded", head.txid+1)
		}
		if err := c.targets.deliver(ctx, head, batches[0].result, chain); err != nil {
			return entries, err
		}
	}
	if err := c.db().Commit(ctx, commits); err != nil {
		if c.db().Err() != nil && !errors.Is(err, pebblestate.ErrUnknownOutcome) {
			// Nothing was written, but the store needs the same reopening as after an unknown outcome.
			err = fmt.Errorf("%w: %w", pebblestate.ErrUnknownOutcome, err)
		}
		return entries, err
	}
	c.schemas = nil
	took := c.cfg.Now().Sub(began)
	for i, e := range entries {
		e.Took.Commit = took
		c.line.advance(e, batches[i].carry, commits[i].Positions)
	}
	if invariant.Enabled {
		c.assertPlanStored(ctx)
	}
	if invariant.Enabled && c.remote == nil {
		assertWakes(ctx, c.db(), batches[len(batches)-1].carry.wakes)
	}
	return entries, nil
}

// positionsOf returns the positions of the partitions that a batch admits or moves. joined tracks the partitions that
// batches of the same commit have admitted.
func (c *committer) positionsOf(e *txstate.Entry, t *times, joined map[batch.Partition]batch.Txid) []txstate.SavedPosition {
	all := make([]txstate.SavedPosition, 0, len(e.Joined)+len(e.Ranges))
	add := func(p batch.Position) {
		at := txstate.SavedPosition{Position: p, EventTime: t.partTime(p.Partition), MovedAt: e.Time, Txid: e.Txid}
		if at.Joined = joined[p.Partition]; at.Joined == 0 {
			was, _ := c.line.position(p.Partition)
			at.Joined = was.Joined
		}
		all = append(all, at)
	}
	for _, p := range e.Joined {
		joined[p.Partition] = e.Txid
		add(p)
	}
	for i := range e.Ranges {
		add(e.Ranges[i].Position())
	}
	return all
}

// assertPlanStored checks that the store has the definition of the plan that its entries name.
func (c *committer) assertPlanStored(ctx context.Context) {
	_, known, err := c.db().PlanWith(ctx, c.cfg.PlanSum)
	invariant.Check(known || err != nil, "the ledger names plan %016x, which the store does not know", c.cfg.PlanSum)
}

// ledgerEntry returns the ledger entry of a result, without its chain, commit time and durations.
func (e *env) ledgerEntry(res *result) *txstate.Entry {
	entry := e.program.entryOf(res)
	entry.Build, entry.Plan = e.cfg.Build, e.cfg.PlanSum
	return entry
}
