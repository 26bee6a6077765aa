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

// switchOver promotes a new standby that has the whole log, but not the slot.
func (p *serverPair) switchOver() {
	p.t.Helper()
	p.spare.Follow(p.t, p.server)
	p.untilTrue("SELECT count(*) = 1 FROM pg_stat_replication WHERE application_name = 'walreceiver' AND state = 'streaming'")
	p.promote()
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
