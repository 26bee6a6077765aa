package run

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/base/cmdline"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/base/phrase"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/pebblestate"
	"github.com/tridentd/tridentd/txstate"
)

const (
	holderPoll = 200 * time.Millisecond // between reads of the lock's holder, which cost no I/O
	// The pause between two checks of a standby's data directory doubles from holderPoll to directoryCheckMax.
	directoryCheckMax = 30 * time.Second
	// directoryCheckLimit bounds one check, during which no leader can open the directory.
	directoryCheckLimit = 10 * time.Second
)

// acquire takes the lock. A standby waits for it, unless it turns out that it could not use the lock. acquire returns
// false and no error if the run drains first.
func (s *Supervisor) acquire(ctx context.Context, lock txstate.Lock) (lease txstate.Lease, ok bool, err error) {
	var watchers sync.WaitGroup
	defer watchers.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	if s.cfg.Standby && s.member == nil {
		s.log.Info("standby: waiting for the lock", "lock", lock.Name())
		watchers.Go(func() { s.logHolders(ctx, lock) })
		if s.cfg.Plan.Journal == nil { // otherwise the follower compares
			watchers.Go(func() { (&comparison{s: s, refuse: cancel}).withLeader(ctx, lock) })
		}
		if s.cfg.Plan.Journal == nil && !s.cfg.Fresh { // otherwise it can lead from any directory
			watchers.Go(func() { s.watchDirectory(ctx, lock, cancel) })
		}
	}
	// Waiting for the lock's server loses nothing, so the pipeline's retry limits do not apply.
	ok, err = s.retrier(nil).do(ctx, "taking the lock", lockRetryMax, func(ctx context.Context) (err error) {
		lease, err = lock.Acquire(ctx, s.cfg.Standby)
		return err
	})
	return lease, ok, err
}

// StandingBy reports whether the run is a standby that has found the lock held, and whose pipeline could take over. It
// returns false for a standby that has never reached the lock's server.
func (s *Supervisor) StandingBy() bool {
	c := s.health.get()
	return c.role == Standby && !c.ended && c.compared && c.lock != nil && c.lock.Holder() != ""
}

// IsStandby reports whether the process waits for the pipeline's lock, or has released it after a failure. No worker of
// a cluster is a standby, because each one runs slots.
func (s *Supervisor) IsStandby() bool {
	c := s.health.get()
	return s.member == nil && (c.role == Standby || c.ended && s.cfg.Standby)
}

// waiter is what logs call the process while it does not hold the lock.
func (c *Config) waiter() string {
	if c.Plan.Cluster != nil {
		return "worker"
	}
	return "standby"
}

// logHolders logs each process that holds the lock, until ctx ends.
func (s *Supervisor) logHolders(ctx context.Context, lock txstate.Lock) {
	for logged := ""; expires(holderPoll, ctx.Done()); {
		if holder := lock.Holder(); holder != "" && holder != logged {
			s.log.Info("standby: the lock is held", "holder", holder)
			logged = holder
		}
	}
}

// watchDirectory calls refuse as soon as the leader has committed batches that the standby's data directory lacks. One
// check is not enough, because an empty or copied directory is usable until the leader's next commit.
func (s *Supervisor) watchDirectory(ctx context.Context, lock txstate.Lock, refuse func(error)) {
	for pause := holderPoll; expires(pause, ctx.Done()); {
		if lock.Holder() == "" {
			continue
		}
		err := s.checkDirectory(ctx)
		switch code := batch.CodeOf(err); code {
		case batch.CodeStoreInUse:
			return // the leader has it open, so the directory is shared
		case batch.CodeStoreMissing, batch.CodeRecordAhead, batch.CodeRecordForeign:
			refuse(s.cannotTakeOver(err))
			return
		case batch.CodeStoreDamaged, batch.CodeStoreForeign:
			refuse(err)
			return
		}
		pause = delay.Next(pause, holderPoll, directoryCheckMax)
	}
}

// checkDirectory returns the error with which a term would refuse the data directory now. It writes nothing.
func (s *Supervisor) checkDirectory(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, directoryCheckLimit)
	defer cancel()
	record, err := s.cfg.Plan.Coordination.Record(plan.Env{Logger: s.log})
	if err != nil {
		return err
	}
	g := guard{mirrors: mirrors{record}, dir: s.cfg.Dir, pipeline: s.cfg.Plan.Name, log: s.log}
	defer withinGrace(context.WithoutCancel(ctx), record.Close) //nolint:errcheck // nothing was written
	// The record is read first: a leader that shares the directory creates the store before it writes the record.
	ifEmpty := g.neverRan(ctx)
	db, err := pebblestate.Open(ctx, pebblestate.Options{Dir: s.cfg.Dir, Pipeline: s.cfg.Plan.Name, ReadOnly: true})
	switch {
	case errors.Is(err, pebblestate.ErrNotExist):
		return ifEmpty
	case err != nil:
		return err
	}
	defer db.Close() //nolint:errcheck // nothing was written
	g.entries = db.Store().Entries
	return g.check(ctx, db)
}

// cannotTakeOver rewrites the error with which the record in ZooKeeper refuses a data directory. The original remedy is
// meant for a process that is about to lead, not for a standby.
func (s *Supervisor) cannotTakeOver(refusal error) error {
	cause := refusal
	if e, ok := errors.AsType[*batch.Error](refusal); ok {
		cause = e.Err
	}
	e := phrase.NewError(batch.Permanent, batch.CodeOf(refusal), "standby",
		fmt.Errorf("this standby can never take over, because it does not share the leader's data directory: %w", cause),
		phrase.Of("pass the leader's directory with %s, on the same machine or a shared file system; "+
			"for standbys with their own disks, keep a journal in PostgreSQL or Kafka", cmdline.Data))
	e.Pipeline = s.cfg.Plan.Name
	return e
}
