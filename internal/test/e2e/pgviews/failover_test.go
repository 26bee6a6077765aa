//go:build realsql

package pgviews_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// serverPair is a job whose URL lists two servers, which take turns as the primary.
type serverPair struct {
	*e2e.Replicated
	spare *testenv.PostgresServer // stopped, or a standby
}

func newServerPair(t *testing.T, statements string) *serverPair {
	t.Helper()
	spare := testenv.OwnPostgres(t)
	spare.Stop(t)
	p := &serverPair{Replicated: e2e.OwnReplicated(t, statements), spare: spare}
	p.PipelineURL = strings.Replace(p.URL, "@", "@"+spare.Addr(t)+",", 1)
	p.URL = p.PipelineURL + "&target_session_attrs=primary"
	return p
}

// promote stops the primary, and promotes the standby.
func (p *serverPair) promote() {
	p.T.Helper()
	p.Server.Stop(p.T)
	p.spare.Exec(p.T, "SELECT pg_promote()")
	p.Server, p.spare = p.spare, p.Server
}

// startStandby makes the spare server a standby of the primary.
func (p *serverPair) startStandby(opts ...testenv.Option) {
	p.T.Helper()
	p.spare.Follow(p.T, p.Server, opts...)
	p.UntilTrue("SELECT count(*) = 1 FROM pg_stat_replication WHERE application_name = 'walreceiver' AND state = 'streaming'")
}

// invalidateSlot makes the server discard log that the slot of a running pipeline needs.
func invalidateSlot(r *e2e.Replicated) {
	r.T.Helper()
	const logged = "invalidating "
	before := strings.Count(r.ServerLog(), logged)
	r.Configure("max_slot_wal_keep_size = 0")
	r.Until("the slot is invalidated", func() bool {
		r.SQL("SELECT pg_logical_emit_message(true, 'test', ''), pg_switch_wal(); CHECKPOINT")
		return strings.Count(r.ServerLog(), logged) > before
	})
	r.Configure("max_slot_wal_keep_size = -1")
}

func TestPostgresFailsOver(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	p := newServerPair(t, createApp)
	f := &following{Replicated: p.Replicated}
	p.startStandby() // the URL lists it first
	f.write(checkSoon)
	f.launch()
	f.heals()
	p.promote()
	f.heals("DELETE FROM orders WHERE id = 2")
	invalidateSlot(p.Replicated)
	f.heals("DELETE FROM orders WHERE id = 3")
	f.Tells(f.process.Log.String(), "no longer exists", "max_slot_wal_keep_size")

	t.Log("a failover loses a batch of the sink")
	p.startStandby()
	p.spare.Stop(t)
	f.heals("INSERT INTO orders (id, who) VALUES (9, 'new')")
	p.Server.Stop(t)
	p.spare.Start(t)
	p.promote()
	f.process.Exit(e2e.Patience)
	f.Tells(f.process.Log.String(), "tridentd abandon")
	f.HaltsWith(batch.CodeSinkBehind).Follow("abandon")
	f.SQL("DELETE FROM tridentd_out")
	f.Replace("TABLE tridentd_out WITH", "TABLE renamed WITH")
	f.launch()
	f.heals()
}

func TestPostgresFailsOverWithItsSlot(t *testing.T) {
	t.Parallel()
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	if e2e.NewReplicated(t, "").SQL("SELECT current_setting('server_version_num')::int < 170000") == "t" {
		t.Skip("only PostgreSQL 17 and later synchronize slots; set PG_VERSION")
	}
	p := newServerPair(t, createApp)
	f := &following{Replicated: p.Replicated}
	p.SQL("SELECT pg_create_physical_replication_slot('spare')")
	p.startStandby(testenv.Set("primary_slot_name", "spare"), testenv.Set("hot_standby_feedback", "on"),
		testenv.Set("sync_replication_slots", "on"))
	p.Configure("synchronized_standby_slots = 'spare'")
	f.write(checkSoon)
	f.launch()
	standby := (&e2e.Replicated{Job: p.Job, URL: p.spare.URL}).Session() // its copy of the slot is temporary at first
	p.Until("the standby has the slot", func() bool {
		f.heals("SELECT pg_log_standby_snapshot()")
		return p.ValueOn(standby, "SELECT count(*) FROM pg_replication_slots WHERE NOT temporary") == "1"
	})
	f.heals()
	p.promote()
	f.heals("DELETE FROM orders WHERE id = 2")
	f.Lacks(f.process.Log.String(), "copied again")
}
