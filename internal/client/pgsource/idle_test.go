//go:build realsql

package pgsource

import (
	"context"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/format/pgoutput"
)

const (
	selectPublished = "SELECT string_agg(tablename, ' ' ORDER BY tablename) FROM pg_publication_tables"
	selectConfirmed = "SELECT confirmed_flush_lsn FROM pg_replication_slots WHERE database = current_database()"
)

// runIdle makes a bounded run without tables.
func (f *fixture) runIdle() {
	f.t.Helper()
	env := f.env
	env.Bounded = true
	idle := f.db.NewReceiver(env, nil)
	ctx, stop := context.WithCancelCause(f.t.Context())
	synced := make(chan error, 1)
	go func() {
		synced <- idle.Sync(ctx)
		stop(nil)
	}()
	stop(idle.Run(ctx, f.in))
	if err := <-synced; err != nil {
		f.t.Fatal(err)
	}
}

func TestSlotAdvancesWithoutTables(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.catchUpAndStop()
	end := f.sql("INSERT INTO a VALUES (3); COMMIT; SELECT pg_current_wal_flush_lsn()")
	f.runIdle()
	if got := f.sql(selectPublished); got != "" {
		t.Errorf("%s are still published", got)
	}
	durable := pgoutput.LSN(f.in.Durable()).String()
	if f.sql("SELECT ("+selectConfirmed+") BETWEEN '"+end+"' AND '"+durable+"'") != "t" {
		t.Errorf("the slot is at %s, want between %s and %s", f.sql(selectConfirmed), end, durable)
	}
	f.follow()
	f.has("0L 0S1 1L 1S2 0L 0S1 0S3 1L 1S2")
}

func TestSlotOfAnotherStoreIsNotAdvanced(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.catchUpAndStop()
	behind, restored := f.in.saved, f.in.saved
	behind.Position = 1
	restored.Restored = true
	want := f.sql("INSERT INTO a VALUES (3);" + selectConfirmed)
	for _, in := range []*memoryInbox{{saved: behind}, {saved: restored}} {
		f.in = in
		f.runIdle()
		if got, published := f.sql(selectConfirmed), f.sql(selectPublished); got != want || published != "a b" {
			t.Errorf("the slot is at %s, want %s; the publication has %q", got, want, published)
		}
	}
}

func TestLockedTableIsUnpublishedLater(t *testing.T) {
	t.Parallel()
	f := ownFixture(t, 100*time.Millisecond)
	f.catchUpAndStop()
	commit := f.begin("LOCK b IN SHARE MODE")
	f.tables = f.tables[:1]
	f.lockedOut = time.Now() // so that it gives up on the lock quickly
	f.follow()
	commit("")
	f.until(func() bool { return f.sql(selectPublished) == "a" })
}

// idleSession returns a session without tables that has not released anything yet.
func (f *fixture) idleSession() *idleSession {
	f.t.Helper()
	s := newIdleSession(f.db.newReceiver(f.env, nil), f.in)
	f.t.Cleanup(s.close)
	if err := s.prepareIdle(f.t.Context()); err != nil {
		f.t.Fatal(err)
	}
	return s
}

func TestPauseOfTheSlotDoesNotDelayUnpublishing(t *testing.T) {
	t.Parallel()
	f := ownFixture(t, time.Hour)
	f.catchUpAndStop()
	s := f.idleSession()
	s.lockedOut = time.Now() // so that it gives up on the lock quickly
	release := func(wantPublished string) (confirmed string) {
		t.Helper()
		if err := s.release(t.Context()); err != nil {
			t.Fatal(err)
		}
		if got := f.sql(selectPublished); got != wantPublished {
			t.Errorf("the publication has %q, want %q", got, wantPublished)
		}
		return f.sql(selectConfirmed)
	}
	commit := f.begin("LOCK b IN SHARE MODE")
	before := release("b")
	commit("INSERT INTO b VALUES (3)")
	if after := release(""); after != before {
		t.Errorf("the slot has moved from %s to %s during its pause", before, after)
	}
}

func TestPauseOfTheSlotIsBoundedByTheCheckInterval(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ poll, took, want time.Duration }{
		{DefaultPoll, time.Millisecond, 10 * time.Second},
		{DefaultPoll, 3 * time.Second, time.Minute},
		{DefaultPoll, time.Hour, 150 * time.Second},
		{200 * time.Millisecond, 3 * time.Second, 6 * time.Second},
	} {
		if got := advancePause(c.poll, c.took); got != c.want {
			t.Errorf("with checks every %s, an advance of %s pauses for %s, want %s", c.poll, c.took, got, c.want)
		}
	}
}

// Each attempt would write an error to the server's log.
func TestForbiddenUnpublishingIsNotRepeated(t *testing.T) {
	t.Parallel()
	f := newFixture(t, time.Hour)
	f.catchUpAndStop()
	s := f.idleSession()
	for _, role := range []string{"pg_monitor", "NONE"} { // a second attempt would succeed
		if err := s.control.exec(t.Context(), "set the role", "SET ROLE "+role); err != nil {
			t.Fatal(err)
		}
		if err := s.retryUnpublishing(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if got := f.sql(selectPublished); got != "a b" || len(s.warned) != 2 {
		t.Errorf("the publication has %q, and the warnings are %v", got, s.warned)
	}
}
