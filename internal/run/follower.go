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
	// followPause follows a failure. It is much longer than directoryPoll, so that the lock's holder gets a directory
	// that a follower has left.
	followPause = 2 * time.Second
	// wantedName is the file by which the lock's holder asks a follower to leave a data directory that they share. The
	// holder writes it before each attempt to open the directory. A follower removes it, so that a file left by a crash
	// costs only one pause.
	wantedName = "WANTED"
)

var errWanted = errors.New("the lock's holder wants the data directory")

// follow keeps a standby's store at the end of the journal, and open for reads. stop leaves the store open, for
// takeStore or unfollow.
func (s *Supervisor) follow(ctx context.Context) (stop func()) {
	if !s.cfg.Standby || s.cfg.Plan.Journal == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		logged := ""
		for pause := followPoll; expires(pause, ctx.Done()); {
			pause = followPause
			err := s.followUntilFailure(ctx)
			if ctx.Err() != nil {
				return
			}
			switch {
			case errors.Is(err, errWanted), batch.CodeOf(err) == batch.CodeStoreInUse:
				s.unfollow()
				s.log.Debug("standby: another process uses the data directory", "reason", err)
				continue
			case batch.KindOf(err) == batch.Permanent:
				s.unfollow() // a takeover stops with this error, if it persists
				pause = directoryCheckMax
			}
			s.observers.Failed(err)
			if err.Error() != logged {
				logged = err.Error()
				s.log.Warn("standby: following the journal failed; retrying", "error", err)
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}

// followUntilFailure polls the journal. A request for the directory interrupts it, even while it loads an image.
func (s *Supervisor) followUntilFailure(ctx context.Context) error {
	if s.store.takeRequest() {
		return errWanted
	}
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		for expires(followPoll, ctx.Done()) {
			if s.store.takeRequest() {
				cancel(errWanted)
			}
		}
	}()
	err := s.followOnce(ctx)
	for err == nil && expires(followPoll, ctx.Done()) {
		err = s.followOnce(ctx)
	}
	cancel(err)
	<-watched
	return context.Cause(ctx)
}

func (s *Supervisor) followOnce(ctx context.Context) (err error) {
	db, opened, changed := s.store.follower(), false, false
	if db != nil {
		changed, err = db.Follow(ctx)
	} else if db, err = s.store.openWith(ctx, pebblestate.OpenFollower); err == nil {
		opened = true
		s.store.enter(storeFollowing, db)
		s.readers.begin()
	}
	if errors.Is(err, pebblestate.ErrCannotFollow) {
		s.unfollow()
		return nil
	}
	if err != nil || !opened && !changed {
		return err
	}
	snap, err := db.Store().Load(context.WithoutCancel(ctx))
	if err != nil {
		return err
	}
	s.progress.resume(&snap)
	if opened {
		s.log.Info("standby: following the journal", "txid", uint64(snap.Txid))
	}
	return nil
}

// unfollow closes the store if a follower has it open.
func (s *Supervisor) unfollow() {
	if s.store.follower() == nil {
		return
	}
	db := s.store.enter(storeWaiting, nil)
	s.readers.end()
	now := make(chan struct{})
	close(now) // another process may be waiting for the directory
	if err := db.CloseBy(now); err != nil {
		s.log.Warn("standby: closing the store", "error", err)
	}
}

// promote returns the follower's database, brought to the journal's end and writable. It returns nil and no error if
// the store has to be opened instead.
func (s *Supervisor) promote(ctx context.Context) (*pebblestate.DB, error) {
	db := s.store.follower()
	if db == nil {
		return nil, nil
	}
	switch err := db.Lead(ctx); {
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
	if err == nil || batch.CodeOf(err) != batch.CodeStoreInUse {
		s.takeRequest()
	}
	return db, err
}

// takeRequest removes the request for the directory, and reports whether there was one.
func (s *Store) takeRequest() bool { return os.Remove(filepath.Join(s.Dir(), wantedName)) == nil }
