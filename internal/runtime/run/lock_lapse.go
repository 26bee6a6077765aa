package run

import (
	"context"
	"errors"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/txstate"
)

// A ZooKeeper ensemble can take longer to replace a frozen leader than a lease lasts. The lease then lapses, although no
// other process has asked for the lock. That must not end a run that has no standby to succeed it.

// hasLapsed reports whether err is the loss of a lease that could not be renewed in time, rather than of one that was
// taken away.
func hasLapsed(err error) bool {
	var loss interface{ Lapsed() bool }
	return errors.As(err, &loss) && loss.Lapsed()
}

// continueAfterLapses runs further terms for a process that is not a standby, for as long as each term ends with a
// lapsed lease and no other process has led since. err has ended the term of lease, which has been released.
//
// The store stays closed between the terms, because a standby that can reach the lock may need the data directory.
func (s *Supervisor) continueAfterLapses(ctx context.Context, lock txstate.Lock, lease txstate.Lease, err error) error {
	for hasLapsed(err) && !isClosed(s.shutdown.draining.c) {
		s.awaitLockAgain(err)
		next, ok, refusal := s.acquire(ctx, lock)
		if refusal != nil && batch.CodeOf(refusal) == batch.CodeLockHeld {
			return err
		}
		if !ok {
			return refusal
		}
		if next.Epoch() > lease.Epoch() { // another process has led, perhaps with a newer version of the pipeline
			s.release(ctx, next.Release)
			return err
		}
		lease = next
		ok, err = s.awaitStore(ctx, lease)
		if ok {
			err = s.runTerm(ctx, lease)
		}
		s.health.setClosing(err)
		s.release(ctx, lease.Release)
	}
	return err
}

// awaitLockAgain reports a lapsed lease as a transient failure.
func (s *Supervisor) awaitLockAgain(loss error) {
	if e, ok := errors.AsType[*batch.Error](loss); ok {
		loss = e.Err
	}
	err := batch.NewError(batch.Transient, batch.CodeLockLost, "lock", loss, "if this persists, check the lock's servers")
	s.observers.Failed(err)
	s.log.Warn("the lock could not be renewed in time, and is requested again", "error", err)
	s.store.enter(storeUnlocked, nil)
	s.health.stepDown(Sole)
	s.health.setRetrying(err)
}
