package run

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/bucket"
	"github.com/tridentd/tridentd/internal/base/delay"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/savepoint"
)

// firstRetry is the backoff after a failed savepoint. It doubles with each failure, up to Savepoints.Every.
const firstRetry = time.Minute

// saver makes the scheduled savepoints, in a goroutine of the current term. Its failures never stop a batch.
type saver struct {
	plan.Savepoints
	pipeline string
	dir      string // the store's directory
	log      hclog.Logger
	now      func() time.Time
	retry    time.Duration
	// committed returns the last committed txid and the chain as of it.
	committed  func(ctx context.Context) (batch.Txid, uint64, error)
	identity   func(ctx context.Context) (string, error) // returns the store's identity
	checkpoint savepoint.Checkpoint

	// Only the goroutine in run uses these.
	place *savepoint.Place // nil until it has been opened
	last  savepoint.Info   // the last scheduled savepoint
	next  time.Time
	wait  time.Duration // the delay before another attempt; zero after a success

	mu sync.Mutex // guards st; a leaf
	st SavepointStatus
}

// newSaver returns nil if the plan schedules no savepoints. It validates the location without I/O.
func newSaver(p *plan.Plan, store *Store, log hclog.Logger) (*saver, error) {
	s := &saver{
		Savepoints: p.Savepoints, pipeline: p.Name, dir: store.Dir(), log: log, now: time.Now, retry: firstRetry,
		identity: store.identity,
	}
	if s.To == "" {
		return nil, nil
	}
	if s.Every == 0 {
		s.Every = plan.DefaultSavepointEvery
	}
	if s.Keep == 0 {
		s.Keep = plan.DefaultSavepointKeep
	}
	s.committed = func(ctx context.Context) (batch.Txid, uint64, error) {
		snap, err := store.Positions(ctx)
		return snap.Txid, snap.Chain, err
	}
	s.checkpoint = func(ctx context.Context, dir string) error {
		_, err := store.Checkpoint(ctx, dir)
		return err
	}
	return s, bucket.Check(s.To)
}

// start begins the schedule and returns the function that stops it. With finish, stop first completes a savepoint that
// is in progress or due, unless hurry is closed.
func (s *saver) start(ctx context.Context, hurry <-chan struct{}) (stop func(finish bool)) {
	if s == nil {
		return func(bool) {}
	}
	ctx, cancel := context.WithCancel(ctx)
	last, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		s.run(ctx, last)
	}()
	return func(finish bool) {
		if finish {
			close(last)
			select {
			case <-ended:
			case <-hurry:
			}
		}
		cancel()
		<-ended
	}
}

// run makes savepoints until ctx ends. When last is closed it makes one more, if that is due, and returns.
func (s *saver) run(ctx context.Context, last <-chan struct{}) {
	whole, err := filepath.Abs(s.dir)
	if err == nil {
		s.dir = whole
	}
	defer func() {
		if s.place != nil {
			s.place.Close() //nolint:errcheck // every write has already been acknowledged
			s.place = nil
		}
	}()
	for {
		t := time.NewTimer(s.turn(ctx))
		select {
		case <-t.C:
		case <-last:
			t.Stop()
			if ctx.Err() == nil {
				s.next = s.last.Created.Add(s.Every) // it may have been postponed because nothing had committed
				s.turn(ctx)
			}
			return
		case <-ctx.Done():
			t.Stop()
			return
		}
	}
}

// turn makes a savepoint if one is due, and returns the time until the next turn.
func (s *saver) turn(ctx context.Context) time.Duration {
	err := s.due(ctx)
	switch {
	case ctx.Err() != nil:
		return s.Every
	case err == nil:
		s.wait = 0
		s.note(nil)
		return max(0, s.next.Sub(s.now()))
	case errors.Is(err, errReopening), errors.Is(err, errEnded): // the failed commit reports these
		return time.Second
	}
	s.wait = delay.Next(s.wait, s.retry, s.Every)
	s.note(err)
	s.log.Error("creating a savepoint failed; batches continue",
		"place", s.where(), "error", err, "code", string(batch.CodeOf(err)), "again_in", s.wait)
	return s.wait
}

func (s *saver) note(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err != nil {
		s.st.Failures++
		if s.st.Err == nil {
			s.st.Since = s.now()
		}
	}
	s.st.Err = err
}

// due makes a savepoint if its time has come.
func (s *saver) due(ctx context.Context) error {
	if err := s.open(ctx); err != nil {
		return err
	}
	now := s.now()
	if s.next.After(now.Add(s.Every)) { // the clock was set back
		s.next = now.Add(s.Every)
	}
	if now.Before(s.next) {
		return nil
	}
	txid, chain, err := s.committed(ctx)
	if err != nil {
		return err
	}
	if txid == 0 || txid == s.last.Txid && fmt.Sprintf("%016x", chain) == s.last.Chain {
		s.cover(now)
		s.next = now.Add(s.Every)
		return nil
	}
	// Creation times must increase even if the clock is set back.
	at := now
	if next := s.last.Created.Add(time.Millisecond); at.Before(next) {
		at = next
	}
	info, err := s.place.Scheduled(ctx, s.dir, at, s.checkpoint)
	if err != nil {
		if ctx.Err() != nil {
			s.log.Warn("savepoint cancelled by shutdown; the next run creates it",
				"place", s.where(), "txid", uint64(txid))
		}
		return err
	}
	took := s.now().Sub(now)
	s.last, s.next = info, now.Add(s.Every)
	s.log.Info("savepoint made", "name", info.Name, "place", s.place.String(),
		"txid", uint64(info.Txid), "bytes", info.Bytes, "took", took.Round(time.Millisecond))
	s.mu.Lock()
	s.st.Name = info.Name
	s.st.Txid = info.Txid
	s.st.Bytes = info.Bytes
	s.st.Took = took
	s.st.Covered = now
	s.st.Made++
	s.mu.Unlock()
	gone, err := s.place.Expire(ctx, info.Identity, s.Keep)
	for _, name := range gone {
		s.log.Info("savepoint removed: enough newer ones exist", "name", name)
	}
	if err := errors.Join(err, s.place.Sweep(ctx, now.Add(-savepoint.LeftBehind))); err != nil {
		return fmt.Errorf("savepoint %s was made, but older ones can't be removed: %w", info.Name, err)
	}
	return nil
}

func (s *saver) cover(at time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.st.Covered = at
}

// open opens the location and finds the last scheduled savepoint of this store in it.
func (s *saver) open(ctx context.Context) error {
	if s.place != nil {
		return nil
	}
	id, err := s.identity(ctx)
	if err != nil {
		return err
	}
	place, err := savepoint.Open(ctx, s.To, s.pipeline)
	if err != nil {
		return err
	}
	all, err := place.List(ctx)
	if err != nil && len(all) == 0 {
		return errors.Join(err, place.Close())
	}
	if err != nil { // the readable ones are enough
		s.log.Warn("a savepoint can't be read", "place", place.String(), "error", err)
	}
	s.last = savepoint.Info{}
	for _, i := range all {
		if i.Made == savepoint.BySchedule && i.Identity == id {
			s.last = i
		}
	}
	s.place, s.next = &place, time.Time{}
	if s.last.Name != "" {
		s.next = s.last.Created.Add(s.Every)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.st.Name = s.last.Name
	s.st.Txid = s.last.Txid
	s.st.Bytes = s.last.Bytes
	s.st.Took = 0
	s.st.Covered = s.last.Created
	return nil
}

// where names the location, whether or not it is open.
func (s *saver) where() string {
	if s.place != nil {
		return s.place.String()
	}
	return bucket.Redacted(s.To)
}

func (s *saver) status() SavepointStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	st := s.st
	st.Place = bucket.Redacted(s.To)
	return st
}
