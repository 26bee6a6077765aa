package run

import (
	"context"

	"github.com/tridentd/tridentd/pebblestate"
)

// Inspect returns a supervisor that serves reads from db until it is drained. It runs no batches, and opens no source,
// sink, lock or journal. It counts as ready and caught up. The caller closes db after the run has ended.
func Inspect(ctx context.Context, cfg Config, db *pebblestate.DB) (*Supervisor, error) {
	local := *cfg.Plan
	local.Cluster = nil
	local.Journal = nil
	cfg.Plan = &local
	s := newSupervisor(cfg)
	s.onlyReads = true
	snap, err := s.store.use(ctx, db)
	if err != nil {
		s.notices.Close()
		return nil, err
	}
	s.progress.resume(&snap)
	afterOpen(s)
	go func() {
		<-s.shutdown.draining.c
		s.store.detach()
		s.beforeClose()
		s.changes.Close()
		s.notices.Close()
		s.health.end(nil)
	}()
	return s, nil
}
