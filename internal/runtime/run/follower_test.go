package run

import (
	"context"
	"errors"
	"iter"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/runtime/notice"
	"github.com/tridentd/tridentd/internal/runtime/reconcile"
	"github.com/tridentd/tridentd/txstate"
)

// emptyJournal accepts every write and keeps none. Each Read first calls onRead, and fails with its error.
type emptyJournal struct {
	txstate.Lock
	onRead func() error
}

type emptyView struct{ txstate.JournalView }

func (emptyView) Head() txstate.JournalHead { return txstate.JournalHead{} }

func (emptyJournal) Name() string                                                     { return "the journal" }
func (emptyJournal) Fence(context.Context) error                                      { return nil }
func (emptyJournal) Append(context.Context, txstate.Mark, txstate.Mark, []byte) error { return nil }

func (j emptyJournal) Read(_ context.Context, f func(txstate.JournalView) error) error {
	if err := j.onRead(); err != nil {
		return err
	}
	return f(emptyView{})
}

func (emptyJournal) Replace(_ context.Context, _ txstate.Mark, records iter.Seq2[[]byte, error]) error {
	for _, err := range records {
		if err != nil {
			return err
		}
	}
	return nil
}

func newStandby(t *testing.T, onRead func() error) *Supervisor {
	s := &Supervisor{
		cfg: Config{Plan: &plan.Plan{Name: "p", RunSettings: plan.RunSettings{Journal: &plan.Journal{}}}, Dir: t.TempDir(), Standby: true},
		log: hclog.NewNullLogger(), health: newHealth(Standby), progress: newProgress(), shutdown: newShutdown(),
		trimmer: &trimmer{}, reloads: newReloads(), changes: reconcile.New(hclog.NewNullLogger(), true),
	}
	s.version.Store(s.newVersion(s.cfg.Plan))
	s.notices = notice.New(notice.Config{Plan: s.cfg.Plan, Logger: s.log, Now: time.Now})
	t.Cleanup(s.notices.Close)
	s.store = newStore(&s.cfg, s.log)
	s.store.useJournal(emptyJournal{onRead: onRead})
	return s
}

func TestStandbyWaitsForItsCopyOfAnEmptyJournal(t *testing.T) {
	s := newStandby(t, func() error { return nil })
	s.health.update(func(now *condition) {
		now.compared = true
		now.lock = heldLock{}
	})
	if has, err := s.hasOwnVersion(t.Context()); has || err != nil {
		t.Errorf("without a copy, it has its own version: %t, %v", has, err)
	}
	s.store.shared.Store(true) // it will never follow
	if _, err := s.hasOwnVersion(t.Context()); !errors.Is(err, errStandby) {
		t.Errorf("on a shared directory: %v", err)
	}
}

type heldLock struct{ txstate.Lock }

func (heldLock) Holder() string { return "another" }

func errInUse() error {
	return batch.NewError(batch.Permanent, batch.CodeStoreInUse, "open", errors.New("in use"), "")
}

func TestStandbyOnASharedDirectoryStaysCold(t *testing.T) {
	t.Parallel()
	for _, requested := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			reads, want := 0, 1
			s := newStandby(t, func() error { reads++; return errInUse() })
			if requested {
				want = 0
				if err := os.WriteFile(filepath.Join(s.cfg.Dir, wantedName), nil, 0o600); err != nil {
					t.Fatal(err)
				}
			}
			for range 2 { // the second wait is that after a term
				stop := s.follow(t.Context(), func(error) {})
				time.Sleep(time.Minute)
				stop()
			}
			if reads != want {
				t.Errorf("requested %t: %d attempts to follow, want %d", requested, reads, want)
			}
		})
	}
}

func TestStatusShowsAFailingFollower(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		down := batch.NewError(batch.Transient, batch.CodeUnavailable, "read", errors.New("down"), "")
		recovers := time.Now().Add(2 * followPause)
		s := newStandby(t, func() error {
			if time.Now().Before(recovers) {
				return down
			}
			return nil
		})
		defer s.follow(t.Context(), func(error) {})()
		time.Sleep(followPause)
		if st := s.Status(); !st.Failing || !errors.Is(st.Failure, down) {
			t.Errorf("during the outage: failing %t, %v", st.Failing, st.Failure)
		}
		time.Sleep(3 * followPause)
		if st := s.Status(); st.Failing {
			t.Errorf("after the outage: %v", st.Failure)
		}
	})
}

func TestReopenWaitsForTheDirectory(t *testing.T) {
	t.Parallel()
	busy := 1
	s := newStandby(t, func() error {
		busy--
		if busy >= 0 {
			return errInUse()
		}
		return nil
	}).store
	s.enter(storeInUse, nil) // as after a Reopen that failed
	db, err := s.Reopen(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	s.enter(storeInUse, nil)
	busy = reopenAttempts
	synctest.Test(t, func(t *testing.T) {
		if _, err := s.Reopen(t.Context()); err == nil || batch.KindOf(err) != batch.Transient {
			t.Errorf("in a directory that stays in use: %v, want a transient error", err)
		}
	})
}

func TestImageWaitsForFollowers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		j := newStandby(t, nil).store.options.Journal
		replace := func(ctx context.Context, want time.Duration, wantErr error) {
			t.Helper()
			began := time.Now()
			err := j.Replace(ctx, txstate.Mark{}, func(yield func([]byte, error) bool) { yield(nil, nil) })
			if took := time.Since(began); took != want || !errors.Is(err, wantErr) {
				t.Errorf("%v after %s, want %v after %s", err, took, wantErr, want)
			}
		}
		replace(t.Context(), 0, nil)
		if err := j.Append(t.Context(), txstate.Mark{}, txstate.Mark{}, nil); err != nil {
			t.Fatal(err)
		}
		replace(t.Context(), imageDelay, nil)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		replace(ctx, 0, context.Canceled)
	})
}
