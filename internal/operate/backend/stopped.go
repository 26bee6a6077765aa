package backend

import (
	"context"
	"errors"
	"sync"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/internal/server"
)

// ServeStopped keeps serving the committed data of a run that has failed, until release is called. The run must have ended.
func (b *Backend) ServeStopped() (release func()) {
	b.stopped.Store(true)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { b.run.ServeStopped(ctx) })
	running.Go(func() { b.culprit.Store(b.readCulprit(ctx, b.h.Wait())) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Stopped reports whether the run has ended, so that the process no longer holds the data directory.
func (b *Backend) Stopped() bool {
	select {
	case <-b.h.Done():
		return true
	default:
		return false
	}
}

// readCulprit reads the record that a failure names. It returns nil if there is none, or if it cannot be read: the
// failure has its location in any case.
func (b *Backend) readCulprit(ctx context.Context, failure error) (found *server.Record) {
	e, ok := errors.AsType[*batch.Error](failure)
	if !ok || e.Offset < 0 || e.Code != batch.CodeBadRecord && e.Code != batch.CodeUserError {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, rereadTimeout)
	defer cancel()
	sources := openSources{plan: b.target().Plan, open: map[string]emitter.Emitter{}}
	defer sources.close(ctx)
	em, err := sources.get(ctx, e.Partition.Source)
	if err != nil {
		return nil
	}
	only := batch.Range{Partition: e.Partition, Start: e.Offset, End: e.Offset + 1, LeaderEpoch: batch.NoEpoch}
	_ = em.Read(ctx, only, func(c *batch.Chunk) error {
		if len(c.Records) > 0 {
			found = new(server.RecordOf(e.Partition, &c.Records[0]))
		}
		return nil
	})
	return found
}
