package icebergsink

import (
	"context"

	"github.com/tridentd/tridentd/sink/icebergsink/internal/lake"
)

// maintain does a limited amount of the work that keeps the table quick to read, and reports whether more may be due. It
// follows a commit, whose rows are safe whatever happens here.
func (s *Sink) maintain(ctx context.Context) (hasMore bool) {
	expiryFailure := s.expire(ctx)
	if expiryFailure != nil && ctx.Err() == nil {
		s.cfg.Logger.Warn("cannot expire the table's snapshots or delete its unused files; retrying later",
			"table", s.cfg.Table, "error", expiryFailure)
	}
	foundFiles, err := s.compact(ctx)
	if err != nil { // its commit may still be applied, so an expiry must not follow
		s.warnOfCompaction(ctx, err)
		return false
	}
	return foundFiles || expiryFailure == nil && s.expiry.HasFilesLeft()
}

// loadAndMaintain is like maintain, but can be called some time after a commit, and under another context.
func (s *Sink) loadAndMaintain(ctx context.Context) (hasMore bool) {
	if err := s.table.Load(ctx); err != nil {
		s.warnOfCompaction(ctx, err)
		return false
	}
	return s.maintain(ctx)
}

func (s *Sink) warnOfCompaction(ctx context.Context, err error) {
	if ctx.Err() == nil {
		s.cfg.Logger.Warn("cannot compact the table; retrying after the next commit", "table", s.cfg.Table, "error", err)
	}
}

func (s *Sink) expire(ctx context.Context) error {
	if !s.table.MayExpire(s.cfg.ExpireSnapshots) {
		s.expiry = lake.Expiry{}
		return nil
	}
	return s.expiry.Advance(ctx, s.table, func() error { return s.confirm(ctx) })
}

// compact reports whether it has found files to rewrite.
func (s *Sink) compact(ctx context.Context) (bool, error) {
	if err := s.confirm(ctx); err != nil {
		return false, err
	}
	c := s.newCommit(s.progress.Txid, s.progress.Chain)
	if found, err := c.Compact(ctx); err != nil || !found {
		c.Close(ctx)
		return false, err
	}
	return true, s.publish(ctx, c)
}
