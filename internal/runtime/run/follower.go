package run

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/pebblestate"
)

const (
	followPoll = 100 * time.Millisecond
	// workerWantedPoll is the interval at which a worker of a cluster checks for the file wantedName. It is longer than
	// followPoll, because workers share a directory only by mistake.
	workerWantedPoll = time.Second
	followPause      = 2 * time.Second // after a failure
	// reopenAttempts is how often Reopen tries a directory that is in use, with directoryPoll in between.
	reopenAttempts = 10
	// wantedName is the file by which the lock's holder asks a follower to leave a data directory that they share. The
	// holder writes it before each attempt to open the directory. A follower removes it, so that a file left by a crash
	// affects only one run.
	wantedName = "WANTED"
)

var errWanted = errors.New("the lock's holder wants the data directory")

// follow keeps a standby's store at the end of the journal, and open for reads. stop leaves the store open, for
// takeStore or unfollow. A process that shares its data directory never follows again: it could take the directory
// while the leader has closed it, and a leader of an earlier version cannot ask for it.
//
// follow calls refuse as soon as the pipeline does not fit the stored one, which can also happen when the leader migrates.
func (s *Supervisor) follow(ctx context.Context, refuse func(error)) (stop func()) {
	if !s.cfg.Standby || s.cfg.Plan.Journal == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	s.conns.Open()
	go func() {
		defer close(done)
		defer s.health.setFollowing(nil)
		logged, c := "", &comparison{s: s, refuse: refuse}
		for pause := followPoll; !s.store.shared.Load() && expires(pause, ctx.Done()); {
			pause = followPause
			err := s.followUntilFailure(ctx, c)
			switch {
			case errors.Is(err, errWanted), batch.CodeOf(err) == batch.CodeStoreInUse:
				s.store.shared.Store(true)
				s.unfollow()
				s.log.Warn(s.cfg.waiter()+": the data directory is shared, so this process does not follow the journal",
					"reason", err)
				s.health.setFollowing(nil)
				continue
			case ctx.Err() != nil:
				return
			case batch.KindOf(err) == batch.Permanent:
				s.unfollow() // a takeover stops with this error, if it persists
				pause = directoryCheckMax
			}
			s.health.setFollowing(err)
			s.observers.Failed(err)
			if err.Error() != logged {
				logged = err.Error()
				s.log.Warn(s.cfg.waiter()+": following the journal failed; retrying", "error", err)
			}
		}
		if lock := s.health.get().lock; lock != nil && ctx.Err() == nil { // the directory is shared
			c.withLeader(ctx, lock)
		}
	}()
	return func() {
		cancel()
		<-done
		s.conns.Close()
	}
}

// watchable is a journal that a follower need not poll.
type watchable interface {
	// Watch returns a function that waits, for a limited time, until the journal may have grown since the call of Watch.
	Watch() (wait func(context.Context))
}

// followUntilFailure polls the journal. A request for the directory interrupts it, even while it loads an image.
func (s *Supervisor) followUntilFailure(ctx context.Context, c *comparison) error {
	if s.store.takeRequest() {
		return errWanted
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		poll := followPoll
		if s.member != nil {
			poll = workerWantedPoll
		}
		for expires(poll, ctx.Done()) {
			if s.store.takeRequest() {
				cancel(errWanted)
			}
		}
	}()
	err := s.followOnce(ctx, c)
	if err == nil {
		s.health.setFollowing(nil)
	}
	journal, _ := s.health.get().lock.(watchable)
	var awaitWrite func(context.Context)
	for err == nil && expires(followPoll, ctx.Done()) {
		s.member.startCopyingBases(ctx)
		if awaitWrite != nil && s.store.follower() != nil && s.health.get().compared {
			awaitWrite(ctx)
		}
		if journal != nil {
			awaitWrite = journal.Watch()
		}
		err = s.followOnce(ctx, c)
	}
	cancel(err)
	s.member.stopCopyingBases()
	<-watched
	return context.Cause(ctx)
}

func (s *Supervisor) followOnce(ctx context.Context, c *comparison) (err error) {
	db := s.store.follower()
	opened := false
	changed := false
	if db != nil {
		publish := s.feed.collect(db)
		changed, err = db.Follow(ctx)
		publish()
	} else if db, err = s.store.openWith(ctx, pebblestate.OpenFollower); err == nil {
		opened = true
		s.store.enter(storeFollowing, db)
		s.readers.begin()
	}
	if errors.Is(err, pebblestate.ErrCannotFollow) {
		s.unfollow()
		if db == nil { // the journal is empty
			c.passed()
		} else { // the copy is loaded again, and cannot answer meanwhile
			c.fits = nil
			s.health.update(func(now *condition) { now.compared = false })
		}
		return nil
	}
	if !opened && !changed {
		if err == nil && !s.health.get().compared { // the last comparison has failed
			err = c.withCopy(ctx, db)
		}
		return err
	}
	snap, lerr := db.Store().Load(context.WithoutCancel(ctx)) // a Follow that fails may have applied some writes
	if lerr != nil {
		return errors.Join(err, lerr)
	}
	before, _ := s.progress.get()
	s.feed.followed(ctx, db.Store(), before.txid, snap.Txid)
	s.progress.resume(&snap)
	if opened {
		s.log.Info(s.cfg.waiter()+": following the journal", "txid", uint64(snap.Txid))
	}
	if err != nil {
		return err
	}
	return c.withCopy(ctx, db)
}

// unfollow closes the store if a follower has it open.
func (s *Supervisor) unfollow() {
	if s.store.follower() == nil {
		return
	}
	s.member.stopCopyingBases()
	db := s.store.enter(storeWaiting, nil)
	s.readers.end()
	s.feed.end()
	now := make(chan struct{})
	close(now) // another process may be waiting for the directory
	if err := s.closeDB(db, now); err != nil {
		s.log.Warn(s.cfg.waiter()+": closing the store", "error", err)
	}
}

// promote returns the follower's database, brought to the journal's end and writable. It returns nil and no error if
// the store has to be opened instead.
func (s *Supervisor) promote(ctx context.Context) (*pebblestate.DB, error) {
	db := s.store.follower()
	if db == nil {
		return nil, nil
	}
	publish := s.feed.collect(db)
	err := db.Lead(ctx)
	publish()
	switch {
	case errors.Is(err, pebblestate.ErrCannotFollow):
		s.unfollow()
		return nil, nil
	case err != nil:
		return nil, err
	}
	return db, nil
}

// follower returns the database if a follower has it open, and otherwise nil.
func (s *Store) follower() *pebblestate.DB {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.phase != storeFollowing {
		return nil
	}
	return s.db
}

// openDB opens the database for writing. With a journal the caller holds the lock, and asks followers to leave.
func (s *Store) openDB(ctx context.Context) (*pebblestate.DB, error) {
	if s.options.Journal == nil {
		return s.openWith(ctx, pebblestate.Open)
	}
	_ = os.WriteFile(filepath.Join(s.Dir(), wantedName), nil, 0o600) // Open reports what is wrong with the directory
	db, err := s.openWith(ctx, pebblestate.Open)
	if err != nil && batch.CodeOf(err) == batch.CodeStoreInUse {
		s.shared.Store(true)
	} else {
		s.takeRequest()
	}
	return db, err
}

// reopenDB is like openDB, but waits briefly for a follower that took the directory while it was closed. If the
// directory stays in use, the error is transient.
func (s *Store) reopenDB(ctx context.Context) (*pebblestate.DB, error) {
	for attempt := 1; ; attempt++ {
		db, err := s.openDB(ctx)
		e, ok := errors.AsType[*batch.Error](err)
		if !ok || e.Code != batch.CodeStoreInUse || s.options.Journal == nil {
			return db, err
		}
		if attempt == reopenAttempts || !expires(directoryPoll, ctx.Done()) {
			e.Kind = batch.Transient
			return nil, err
		}
	}
}

// takeRequest removes the request for the directory, and reports whether there was one.
func (s *Store) takeRequest() bool { return os.Remove(filepath.Join(s.Dir(), wantedName)) == nil }
