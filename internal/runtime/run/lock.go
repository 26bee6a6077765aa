package run

import (
	"context"
	"errors"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/txstate"
)

// No process leads during these pauses, so they are short.
const (
	directoryPoll = 200 * time.Millisecond // between attempts to open a data directory that another process holds
	journalPause  = time.Second            // between attempts to open a store from its journal
	lockRetryMax  = 3 * time.Second        // the largest backoff while the lock's server is unreachable
)

// lossGrace bounds the wait for the lease to be confirmed or lost at the end of a term that may have been fenced.
const lossGrace = 5 * time.Second

func errNoLock(pipeline string) error {
	e := phrase.NewError(batch.Permanent, batch.CodeConfiguration, "standby",
		errors.New("the pipeline has no lock that decides which process leads"),
		phrase.Of("%s, or keep a journal (ledger.kafka or ledger.postgres), or start it without %s",
			phrase.Set(phrase.Global("zookeeper.role", "lock").InGo("zookeeper.Keeper.Lock")), cmdline.Standby))
	e.Pipeline = pipeline
	return e
}

// underLock runs one term for each lease on the pipeline's lock. Without Config.Standby it never waits for another
// process.
//
// A leader takes the lock, then the data directory, then claims its epoch in the store and under the lock. It closes
// the store before it releases the lock, so that the next leader finds the directory free.
func (s *Supervisor) underLock(ctx context.Context) (err error) {
	lock, err := s.newLock()
	if err != nil {
		return errors.Join(err, s.closeUnusedStore())
	}
	if j, ok := lock.(txstate.Journal); ok {
		s.store.useJournal(j)
	}
	s.health.update(func(c *condition) { c.lock = lock })
	defer func() {
		err = adviseRestart(err)
		s.health.setClosing(err)
		err = errors.Join(err, s.closeUnusedStore())
		s.release(ctx, lock.Close)
	}()
	for {
		waiting, refuse := context.WithCancelCause(ctx)
		stopFollowing := s.follow(waiting, refuse)
		lease, ok, err := s.acquire(waiting, lock)
		stopFollowing()
		refuse(nil)
		if !ok {
			s.unfollow()
			return err
		}
		ok, err = s.takeStore(ctx, lease)
		if ok {
			err = s.runTerm(ctx, lease)
		}
		s.unfollow() // if takeStore has failed
		s.health.setClosing(err)
		s.release(ctx, lease.Release)
		lost := err != nil && batch.CodeOf(err) == batch.CodeLockLost
		switch {
		case !lost:
			return err
		case !s.cfg.Standby:
			return s.continueAfterLapses(ctx, lock, lease, err)
		case isClosed(s.shutdown.requested.c):
			// Losing the lock is not an error for a standby at any other time, so it is not one during a stop. The next
			// leader repeats the batches that were dropped.
			s.log.Warn("the lock was lost during the stop", "error", err)
			return nil
		case isClosed(s.shutdown.draining.c):
			return err
		}
		if s.member.superseded() {
			s.log.Info("another version of the pipeline has taken over")
		} else {
			s.observers.Failed(err)
			s.log.Warn("waiting for the lock again")
		}
		s.store.standBy()
		s.paused.Store(false) // a standby refuses the command resume, so the pause must end here
		s.health.stepDown(Standby)
	}
}

// adviseRestart adds a remedy to the loss of a lock that ends the run, unless the lock has given one.
func adviseRestart(err error) error {
	e, ok := errors.AsType[*batch.Error](err)
	if !ok || e.Code != batch.CodeLockLost || e.Remedy != "" {
		return err
	}
	if joined, ok := err.(interface{ Unwrap() []error }); ok { // closing the store may have failed too
		var all []error
		for _, part := range joined.Unwrap() {
			all = append(all, adviseRestart(part))
		}
		return errors.Join(all...)
	}
	return phrase.Advise(e, phrase.Of("run the pipeline again, which repeats what was not committed; with %s it waits "+
		"for the lock instead of exiting", cmdline.Standby))
}

func (s *Supervisor) newLock() (txstate.Lock, error) {
	if s.member != nil {
		return s.member.Ledger()
	}
	return s.cfg.Plan.NewLock()(plan.Env{Logger: s.log})
}

// takeStore opens the store under the lease, unless Start has.
func (s *Supervisor) takeStore(ctx context.Context, lease txstate.Lease) (ok bool, err error) {
	if !s.OpensLate() {
		return true, nil
	}
	return s.awaitStore(ctx, lease)
}

// awaitStore opens the store under the lease. It waits for the previous leader to leave the data directory, which a
// paused process does only when it resumes. It returns false and no error if the run drains first.
func (s *Supervisor) awaitStore(ctx context.Context, lease txstate.Lease) (ok bool, err error) {
	ctx, cancel := s.retrier(nil).interruptible(ctx)
	defer cancel()
	for waiting := false; ; waiting = true {
		err := s.openStore(ctx, nil)
		s.member.opened(err)
		pause := directoryPoll
		switch {
		case err == nil:
			return true, nil
		case ctx.Err() != nil:
			return false, nil
		case s.cfg.Plan.Journal != nil && batch.KindOf(err) == batch.Transient:
			pause = journalPause
			s.observers.Failed(err)
			s.log.Error("opening the store failed; trying again",
				"error", err, "code", string(batch.CodeOf(err)), "backoff", pause)
		case batch.CodeOf(err) != batch.CodeStoreInUse:
			return false, err
		case !waiting:
			s.log.Info("holding the lock, and waiting for the data directory", "reason", err)
		}
		s.health.setRetrying(err)
		select {
		case <-time.After(pause):
		case <-lease.Lost():
			return false, lease.Err()
		case <-ctx.Done():
			return false, nil
		}
	}
}

// closeUnusedStore closes a store that Start opened and no term has closed.
func (s *Supervisor) closeUnusedStore() error {
	db := s.store.detach()
	if db == nil {
		return nil
	}
	s.beforeClose()
	return db.Close()
}

// release releases the lease or closes the lock. A failure is only logged, because the lock expires anyway.
func (s *Supervisor) release(ctx context.Context, f func(context.Context) error) {
	if err := withinGrace(ctx, f); err != nil {
		s.log.Warn("the lock couldn't be released; it expires with its session", "error", err)
	}
}

// lossOf returns why the lease is lost, or nil if it is not, at the end of a term that failed with err. A fenced leader
// may see its successor's writes before its lease notices the loss, so for such errors the lock's server is queried.
func (s *Supervisor) lossOf(lease txstate.Lease, err error) error {
	if err == nil {
		return lease.Err()
	}
	ctx, cancel := context.WithTimeout(context.Background(), lossGrace)
	defer cancel()
	ctx, stop := s.retrier(nil).interruptible(ctx)
	defer stop()
	code := batch.CodeOf(err)
	maybeFenced := code == batch.CodeRecordForeign || code == batch.CodeRecordAhead || code == batch.CodeDeposed ||
		s.cfg.Plan.Journal != nil
	if c, ok := lease.(txstate.Confirming); ok && maybeFenced {
		_ = c.Confirm(ctx)
	} else {
		cancel() // Pass then only checks the lease against the clock
		_ = lease.Pass(ctx)
	}
	return lease.Err()
}
