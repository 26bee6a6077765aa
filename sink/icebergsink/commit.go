package icebergsink

import (
	"context"
	"errors"

	"github.com/apache/iceberg-go"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/sink/icebergsink/internal/lake"
)

// commitAttempts is how often a commit is sent while other writers come first. The engine retries after that.
const commitAttempts = 10

// errRedefined is transient: the next claim checks the table again.
var errRedefined = errors.New("another program has changed the table's definition")

// pendingCommit is a change with the progress that it stores. stage writes its last files, and publish sends it to the
// catalog until the outcome is known.
type pendingCommit struct {
	*lake.Change
	progress progress
	isStaged bool
}

func (s *Sink) newCommit(txid batch.Txid, chain uint64) *pendingCommit {
	change := s.table.NewChange(s.memory)
	p := progress{Txid: txid, Epoch: s.epoch, Chain: chain, Snapshot: change.ID, Key: s.table.ColumnIDs(s.cfg.Key)}
	return &pendingCommit{Change: change, progress: p}
}

// stage prepares a commit for the loaded table, whose progress must be s.progress.
func (s *Sink) stage(ctx context.Context, c *pendingCommit) error {
	c.isStaged = true
	return c.Stage(ctx, func(snapshot lake.Staged) iceberg.Properties {
		c.progress.Sequence = snapshot.Sequence
		if s.upserts() {
			c.progress.Rows = s.progress.Rows + snapshot.RowsGained
		}
		return iceberg.Properties{s.property: c.progress.text()}
	})
}

// publish sends a commit, and closes it. If it fails, the outcome is unknown.
//
// The kind of an error says nothing about the outcome: a request that a proxy has repeated is applied, and also answered
// with a conflict. So the table is read after every error. Sending again is safe even while an earlier request is still
// under way, because each asserts the head of the branch, and so at most one is applied.
func (s *Sink) publish(ctx context.Context, c *pendingCommit) error {
	defer c.Close(ctx)
	for attempt := 1; ; attempt++ {
		if !c.isStaged {
			if err := s.stage(ctx, c); err != nil {
				return err
			}
		}
		location := s.table.MetadataLocation()
		s.fence = 0
		failure := c.Send(ctx)
		if failure == nil {
			s.progress = c.progress
			s.fence = c.ID
			return nil
		}
		if s.table.Load(ctx) != nil {
			return failure
		}
		at, err := s.state()
		switch {
		case err != nil:
			return err
		case at.lastSnapshot == c.ID && at.mismatch != "":
			return s.behind(at)
		case at.lastSnapshot == c.ID:
			s.progress = at.progress
			s.fence = c.ID
			return nil
		}
		if err := s.confirm(ctx); err != nil {
			return err
		}
		if c.IsOutdated() {
			return errRedefined
		}
		if s.table.MetadataLocation() == location || attempt == commitAttempts {
			return failure
		}
		if err := s.checkOtherSinks(); err != nil {
			return err
		}
		c.isStaged = false
	}
}
