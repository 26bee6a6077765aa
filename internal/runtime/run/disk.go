package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/cluster/slotdir"
	"github.com/tridentd/tridentd/pebblestate"
)

var errLeftDirectory = batch.NewError(batch.Transient, batch.CodeUnavailable, "ask",
	errors.New("this process does not have its data directory open"),
	"retry when it is ready, or run the command on its machine with the pipeline's file")

// DiskUsage returns the disk space that a run's store and its base snapshots take.
func (s *Supervisor) DiskUsage() (pebblestate.Usage, error) {
	return inDirectory(s.store, pebblestate.DiskUsage)
}

// Reclaim frees the disk space of removed states, of base snapshots and of slots that have moved. It changes no row, so
// a standby can do it too.
func (s *Supervisor) Reclaim(ctx context.Context) (pebblestate.Reclaimed, error) {
	return inDirectory(s.store, func(db *pebblestate.DB) (pebblestate.Reclaimed, error) {
		ofSlots, slotsErr := s.reclaimSlots(ctx, db) // first, because it needs no free space
		result, err := pebblestate.Reclaim(ctx, db)
		result.Bytes += ofSlots
		return result, errors.Join(err, slotsErr)
	})
}

// reclaimSlots removes the local stores of slots that the run does not need, and returns their size.
func (s *Supervisor) reclaimSlots(ctx context.Context, db *pebblestate.DB) (int64, error) {
	if s.member != nil {
		return s.member.Reclaim(ctx)
	}
	return slotdir.Of(s.cfg.Dir).Reclaim(ctx, db.Placement().Generation == 0)
}

// inDirectory is like read, and fails while reads go to a copy of the store.
func inDirectory[T any](s *Store, f func(*pebblestate.DB) (T, error)) (T, error) {
	return read(s, func(db *pebblestate.DB) (none T, _ error) {
		s.mu.Lock()
		isOwn := s.db == db && s.phase != storeCopied
		s.mu.Unlock()
		if !isOwn {
			return none, errLeftDirectory
		}
		return f(db)
	})
}
