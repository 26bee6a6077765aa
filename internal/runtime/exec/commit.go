package exec

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/base/spill"
	"github.com/tridentd/tridentd/internal/runtime/compute"
	"github.com/tridentd/tridentd/internal/runtime/deliver"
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
	sources *sources
	epoch   batch.Epoch
	targets *deliver.Targets
	schemas []state.Schema // new or changed schemas, which the next commit stores
}

// pending is a processed batch that waits for its commit.
type pending struct {
	*compute.Result
	took txstate.Durations
}

// record writes a batch's entry ahead of its commit.
func (c *committer) record(ctx context.Context, res *compute.Result, took txstate.Durations) error {
	e := c.ledgerEntry(res)
	e.Took = took
	// Once a target holds the batch, it must be able to commit here too.
	if err := c.db().Fits(c.commitOf(res, e)); err != nil {
		return err
	}
	r := &compute.Record{Entry: *e}
	if res.Job.IsCorrected() { // the old digests stay, so that a later attempt finds the same chains
		r = res.Job.Record.Copy()
		r.Attempt = e.Attempt
		r.Attempts = e.Attempts
		r.Earlier = false
		r.Ranges = e.Ranges
		r.Uncombined = e.Uncombined
		r.Calls = e.Calls
	}
	answers, err := c.answersToWrite(ctx, res.Job)
	if err != nil {
		return err
	}
	input := append(c.sources.inboxes.inputOf(res.Job.Batch, nil), answers...)
	if err := c.write(func() error { return pebblestate.RecordWithInput(ctx, c.db(), r.Entry, input) }); err != nil {
		return err
	}
	for _, in := range c.sources.inboxes {
		in.Stored(res.Job.Ranges)
	}
	c.line.setRecord(r)
	return nil
}

// write calls f, which writes to the store, and reports its start and end to Hooks.OnStore.
func (c *committer) write(f func() error) error {
	if c.cfg.Hooks.OnStore != nil {
		defer c.cfg.Hooks.OnStore()()
	}
	return f()
}

// commitOf is what a batch writes, without positions and the plan's schemas.
func (c *committer) commitOf(res *compute.Result, e *txstate.Entry) pebblestate.Commit {
	commit := pebblestate.Commit{Entry: *e, Sets: res.Sets, Schemas: res.Schemas, Keep: c.plan.Ledger.Changes}
	for _, content := range res.Job.Contents {
		commit.Statics = append(commit.Statics, content.Table)
	}
	return commit
}

// commit commits consecutive batches in one synced write. It returns their entries even if it fails, because a write
// of unknown outcome may turn out to have succeeded.
func (c *committer) commit(ctx context.Context, batches []pending) ([]*txstate.Entry, error) {
	began := c.cfg.Now()
	head, _ := c.line.state()
	chain := head.Chain
	saved, read := map[batch.Partition]txstate.SavedPosition{}, map[string]uint64{}
	entries, commits := make([]*txstate.Entry, len(batches)), make([]pebblestate.Commit, len(batches))
	for i, b := range batches {
		e := c.ledgerEntry(b.Result)
		chain = compute.Chain(chain, e)
		e.Chain = chain
		e.Committed = began
		e.Took = b.took
		entries[i], commits[i] = e, c.commitOf(b.Result, e)
		commits[i].Positions = c.positionsOf(e, b.Result, saved)
		commits[i].Input = append(c.sources.inboxes.inputOf(b.Job.Batch, read), c.sources.postedInputOf(b.Job.Batch)...)
	}
	commits[0].Schemas = slices.Concat(c.schemas, commits[0].Schemas)
	if c.targets.Any() {
		if invariant.Enabled {
			invariant.Check(c.line.record(head.Txid+1) != nil, "txid %d is delivered before it is recorded", head.Txid+1)
		}
		var err error
		if commits[0].Outbox, err = c.targets.Enqueue(ctx, head, batches[0].Result); err != nil {
			return entries, err
		}
		if err := c.targets.Deliver(ctx, head, batches[0].Result, chain); err != nil {
			return entries, err
		}
		defer c.targets.WakeReleasers()
	}
	c.retainForReaders(batches)
	if err := c.store(ctx, batches, commits); err != nil {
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
		c.line.advance(e, batches[i].Carry, commits[i].Positions, committedEvent(c.program, batches[i].Result))
	}
	if invariant.Enabled {
		c.assertPlanStored(ctx)
	}
	if invariant.Enabled && c.remote == nil {
		c.program.AssertWakes(ctx, c.db(), batches[len(batches)-1].Carry)
	}
	return entries, nil
}

// store writes the commits of batches, with the answers that have not been recorded before.
func (c *committer) store(ctx context.Context, batches []pending, commits []pebblestate.Commit) error {
	for i, b := range batches {
		answers, err := c.answersToWrite(ctx, b.Job)
		if err != nil {
			return err
		}
		commits[i].Input = append(commits[i].Input, answers...)
		c.markDisposable(b.Sets)
	}
	return c.write(func() error { return c.db().Commit(ctx, commits) })
}

// markDisposable lets the store free spilled writes while it builds tables from them. The targets have read them by now,
// and a batch whose commit fails is computed again.
func (c *committer) markDisposable(sets []*state.WriteSet) {
	if c.cfg.Hooks.ReadsSpilled || c.cfg.replaying() || c.remote != nil {
		return
	}
	for _, set := range sets {
		if spilled, ok := set.Spilled.(*spill.Writes); ok {
			spilled.Disposable = true
		}
	}
}

// positionsOf returns the positions of the partitions that a batch admits or moves. saved tracks those that batches of
// the same commit have returned.
func (c *committer) positionsOf(
	e *txstate.Entry, res *compute.Result, saved map[batch.Partition]txstate.SavedPosition,
) []txstate.SavedPosition {
	all := make([]txstate.SavedPosition, 0, len(e.Joined)+len(e.Ranges))
	add := func(p batch.Position, joined batch.Txid, movedAt time.Time) {
		at := txstate.SavedPosition{
			Position: p, EventTime: res.Carry.Times.PartTime(p.Partition), MovedAt: movedAt, Txid: e.Txid, Joined: joined,
		}
		saved[p.Partition] = at
		all = append(all, at)
	}
	for _, p := range e.Joined {
		add(p, e.Txid, e.Time)
	}
	for i := range e.Ranges {
		p := e.Ranges[i].Position()
		was, isSaved := saved[p.Partition]
		if !isSaved {
			was, _ = c.line.position(p.Partition)
		}
		movedAt := e.Time
		if c.hasEventTime(p.Source) && !res.Tasks[i].ShowsTime { // such a range does not restart the idle count
			movedAt = cmp.Or(was.MovedAt, e.Time)
		}
		add(p, was.Joined, movedAt)
	}
	return all
}

// assertPlanStored checks that the store has the definition of the plan that its entries name.
func (c *committer) assertPlanStored(ctx context.Context) {
	_, known, err := c.db().PlanWith(ctx, c.cfg.PlanSum)
	invariant.Check(known || err != nil, "the ledger names plan %016x, which the store does not know", c.cfg.PlanSum)
}

// ledgerEntry returns the ledger entry of a result, without its chain, commit time and durations.
func (e *env) ledgerEntry(res *compute.Result) *txstate.Entry {
	entry := e.program.EntryOf(res)
	entry.Build = e.cfg.Build
	entry.Plan = e.cfg.PlanSum
	return entry
}
