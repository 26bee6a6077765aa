package run

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/coordinator/runner"
	"github.com/tridentd/tridentd/internal/base/invariant"
	"github.com/tridentd/tridentd/internal/runtime/exec"
	"github.com/tridentd/tridentd/pebblestate"
)

// committer is the executor as the runner sees it. It holds batches back at the commit gates and marks the commits
// whose outcome is unknown.
//
// Invariant: a mirror never leads the committed txid. Mirrors learn positions only through repair and Success, and
// both assert that the store has confirmed the txid (TestAMirrorNeverLeadsTheStore).
type committer struct {
	*exec.Executor
	commitGates *commitGates
	paused      *atomic.Bool
	reloads     *reloads
	member      *membership   // nil without a cluster
	zones       *zoneWatch    // nil if the plan needs none
	durable     atomic.Uint64 // the last txid that the store has confirmed
	small       atomic.Uint64 // the txid that was planned last, if that is a cluster's small batch; otherwise 0
}

func newCommitter(x *exec.Executor, g *commitGates, paused *atomic.Bool, resumed batch.Txid) *committer {
	c := &committer{Executor: x, commitGates: g, paused: paused, reloads: newReloads()}
	c.durable.Store(uint64(resumed))
	return c
}

// blocked reports whether no new batch may begin: during a pause, for a reload, and while a cluster changes to
// another version. A pause lets a deletion of keys pass, which reads no input.
func (c *committer) blocked() bool {
	paused := c.paused.Load() && !c.DeletesNext()
	return paused || c.reloads.blocks(c.Executor) || c.member.leaving()
}

// Due returns the zero time while batches are blocked, as during a pause. Resume makes the runner plan, after which it
// calls Due again.
func (c *committer) Due() time.Time {
	if c.blocked() {
		return time.Time{}
	}
	return c.Executor.Due()
}

// Plan begins no batch while the lease is in doubt. During a pause it begins only recorded ones, because a sink may
// already hold them.
//
// After a small batch of a cluster, it waits for the commit, and the records that arrive meanwhile form one batch.
// Several small batches in flight would only multiply the transactions, and delay each other.
func (c *committer) Plan(ctx context.Context, b *batch.Batch, recorded bool) (bool, error) {
	previous := uint64(b.Txid) - 1
	if !recorded && (c.blocked() || c.small.Load() == previous && c.durable.Load() < previous) {
		return false, nil
	}
	if err := c.commitGates.beforePlan(ctx, b.Txid); err != nil {
		return false, err
	}
	ok, err := c.Executor.Plan(ctx, b, recorded)
	if ok && c.IsSmall(b) {
		c.small.Store(uint64(b.Txid))
	} else if ok {
		c.small.Store(0)
	}
	return ok, err
}

// Commit commits once every gate is open.
func (c *committer) Commit(ctx context.Context, bs []*batch.Batch) error {
	if err := c.commitGates.beforeCommit(bs[0].Txid); err != nil {
		return err
	}
	err := c.zones.check(ctx)
	if err == nil {
		err = c.Executor.Commit(ctx, bs)
	}
	switch {
	case err == nil:
		c.durable.Store(uint64(bs[len(bs)-1].Txid))
	case errors.Is(err, pebblestate.ErrUnknownOutcome):
		return fmt.Errorf("%w: %w", runner.ErrUnknown, err)
	}
	return err
}

// Reopen resolves a commit of unknown outcome.
func (c *committer) Reopen(ctx context.Context) (batch.Txid, error) {
	txid, err := c.Executor.Reopen(ctx)
	if err == nil {
		c.durable.Store(uint64(txid))
	}
	return txid, err
}

// Success passes a committed batch to sources and mirrors.
func (c *committer) Success(b *batch.Batch) {
	c.assertDurable(b.Txid)
	c.Executor.Success(b)
	if c.small.Load() == uint64(b.Txid) {
		c.NoteInput()
	}
}

// repair passes the stored positions to the mirrors, so that they are up to date before the first batch.
func (c *committer) repair(ms mirrors) {
	at := c.Point()
	c.assertDurable(at.Txid)
	for _, m := range ms {
		exec.Tell(m, at)
	}
}

func (c *committer) assertDurable(txid batch.Txid) {
	durable := batch.Txid(c.durable.Load())
	invariant.Check(txid <= durable, "mirrors would get txid %d, but the store has committed only %d", txid, durable)
}
