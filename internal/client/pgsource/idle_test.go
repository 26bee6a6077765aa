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
	f := newFixture(t, 100*time.Millisecond)
	f.catchUpAndStop()
	commit := f.begin("LOCK b IN SHARE MODE")
	f.tables = f.tables[:1]
	f.lockedOut = time.Now() // so that it gives up on the lock quickly
	f.follow()
	commit("")
	f.until(func() bool { return f.sql(selectPublished) == "a" })
}
