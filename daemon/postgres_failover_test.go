//go:build realsql

package daemon_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// serverPair is a job whose URL lists two servers, which take turns as the primary.
type serverPair struct {
	*replicated
	spare *testenv.PostgresServer // stopped, or a standby
}

func newServerPair(t *testing.T, statements string) *serverPair {
	t.Helper()
	spare := testenv.OwnPostgres(t)
	spare.Stop(t)
	p := &serverPair{replicated: replicatedOn(t, ownLogicalServer(t), statements), spare: spare}
	p.as = strings.Replace(p.url, "@", "@"+spare.Addr(t)+",", 1)
	p.url = p.as + "&target_session_attrs=primary"
	return p
}

// promote stops the primary, and promotes the standby.
func (p *serverPair) promote() {
	p.t.Helper()
	p.server.Stop(p.t)
	p.spare.Exec(p.t, "SELECT pg_promote()")
	p.server, p.spare = p.spare, p.server
}

// startStandby makes the spare server a standby of the primary.
func (p *serverPair) startStandby(opts ...testenv.Option) {
	p.t.Helper()
	p.spare.Follow(p.t, p.server, opts...)
	p.untilTrue("SELECT count(*) = 1 FROM pg_stat_replication WHERE application_name = 'walreceiver' AND state = 'streaming'")
}

// invalidateSlot makes the server discard log that the slot of a running pipeline needs.
func (r *replicated) invalidateSlot() {
	r.t.Helper()
	const logged = "invalidating "
	before := strings.Count(r.serverLog(), logged)
	r.configure("max_slot_wal_keep_size = 0")
	r.until("the slot is invalidated", func() bool {
		r.sql("SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal(); CHECKPOINT")
		return strings.Count(r.serverLog(), logged) > before
	})
	r.configure("max_slot_wal_keep_size = -1")
}

// repeat calls f again and again with a connection to the database, until ctx ends. It connects again after an error.
func (r *replicated) repeat(ctx context.Context, pause time.Duration, f func(*pgx.Conn) error) {
	for ; ctx.Err() == nil; time.Sleep(pause) {
		c, err := pgx.Connect(ctx, r.url)
		if err != nil {
			continue // the server is down
		}
		for ; err == nil && ctx.Err() == nil; time.Sleep(pause) {
			err = f(c)
		}
		_ = c.Close(context.Background()) // it has failed, or is no longer needed
		// These classes are those of a deadlock and of a shutdown.
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code[:2] != "40" && e.Code[:2] != "57" {
			r.t.Errorf("the application has failed: %v", err)
		}
	}
}

func TestPostgresFailsOver(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	p := newServerPair(t, createApp)
	f := &following{replicated: p.replicated}
	p.startStandby() // the URL lists it first
	f.write(checkSoon)
	f.launch()
	f.heals()
	p.promote()
	f.heals("DELETE FROM orders WHERE id = 2")
	p.invalidateSlot()
	f.heals("DELETE FROM orders WHERE id = 3")
	f.tells(f.process.errs.String(), "no longer exists", "max_slot_wal_keep_size")

	t.Log("a failover loses a batch of the sink")
	p.startStandby()
	p.spare.Stop(t)
	f.heals("INSERT INTO orders (id, who) VALUES (9, 'new')")
	p.server.Stop(t)
	p.spare.Start(t)
	p.promote()
	f.process.exit(patience)
	f.tells(f.process.errs.String(), "tridentd abandon")
	f.haltsWith(batch.CodeSinkBehind).follow("abandon")
	f.sql("DELETE FROM tridentd_out")
	f.replace("TABLE tridentd_out WITH", "TABLE renamed WITH")
	f.launch()
	f.heals()
}

func TestPostgresFailsOverWithItsSlot(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	if newReplicated(t, "").sql("SELECT current_setting('server_version_num')::int < 170000") == "t" {
		t.Skip("only PostgreSQL 17 and later synchronize slots; set PG_VERSION")
	}
	p := newServerPair(t, createApp)
	f := &following{replicated: p.replicated}
	p.sql("SELECT pg_create_physical_replication_slot('spare')")
	p.startStandby(testenv.Set("primary_slot_name", "spare"), testenv.Set("hot_standby_feedback", "on"),
		testenv.Set("sync_replication_slots", "on"))
	p.configure("synchronized_standby_slots = 'spare'")
	f.write(checkSoon)
	f.launch()
	standby := (&replicated{job: p.job, url: p.spare.URL}).session() // its copy of the slot is temporary at first
	p.until("the standby has the slot", func() bool {
		f.heals("SELECT pg_log_standby_snapshot()")
		return p.valueOn(standby, "SELECT count(*) FROM pg_replication_slots WHERE NOT temporary") == "1"
	})
	f.heals()
	p.promote()
	f.heals("DELETE FROM orders WHERE id = 2")
	f.lacks(f.process.errs.String(), "copied again")
}
