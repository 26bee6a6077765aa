//go:build realsql

package sqldb

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

func openForTest(t *testing.T, url string) *DB {
	t.Helper()
	db, err := OpenPostgres(url, "")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	return db
}

func wantServer(t *testing.T, q Queryer, want *testenv.PostgresServer) {
	t.Helper()
	var got string
	err := q.QueryRowContext(t.Context(), "SELECT host(inet_server_addr()) || ':' || inet_server_port()").Scan(&got)
	if err != nil || got != want.Addr(t) {
		t.Fatalf("connected to %q, want %s: %v", got, want.Addr(t), err)
	}
}

func wantError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error with %q", err, text)
	}
}

func TestPostgresAndPgBouncerAnswerAProbe(t *testing.T) {
	t.Parallel()
	direct := testenv.Postgres(t).URL
	for _, url := range []string{direct, testenv.PgBouncer(t, direct)} {
		cfg, err := PostgresSession(url, "")
		if err != nil {
			t.Fatal(err)
		}
		e := &endpoint{network: "tcp", address: hostNames(cfg)[0]}
		if err := newLiveness(cfg.DialFunc, time.Minute).probe(t.Context(), e); err != nil {
			t.Error(err)
		}
	}
}

func TestOnlyAPausedServerLosesItsConnections(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it waits for real timeouts, and is part of scripts/test --full")
	}
	t.Parallel()
	server := testenv.OwnPostgres(t)
	db := openForTest(t, server.URL)
	if _, err := db.ExecContext(t.Context(), "SELECT pg_sleep($1)", 2*connectTimeout.Seconds()); err != nil {
		t.Fatalf("a long statement: %v", err)
	}
	server.Pause(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err := db.ExecContext(ctx, "SELECT 1")
	wantError(t, err, server.Addr(t))
	server.Resume(t)
	time.Sleep(refuseFor)
	wantServer(t, db, server)
}

// The former primary keeps running, as one does that was frozen during the failover.
func TestConnectionsLeaveAFormerPrimary(t *testing.T) {
	if !testenv.Full() {
		t.Skip("it runs two servers, and is part of scripts/test --full")
	}
	t.Parallel()
	former := testenv.OwnPostgres(t)
	promoted := testenv.OwnPostgres(t)
	former.Exec(t, "CREATE USER plain PASSWORD 'plain'")
	former.Exec(t, "CREATE DATABASE restricted")
	restricted := openForTest(t, strings.Replace(former.URL, "/postgres?", "/restricted?", 1))
	if _, err := restricted.ExecContext(t.Context(), "REVOKE ALL ON FUNCTION pg_walfile_name FROM PUBLIC"); err != nil {
		t.Fatal(err)
	}
	promoted.Follow(t, former)
	both := "postgres://plain:plain@" + former.Addr(t) + "," + promoted.Addr(t)

	t.Log("a server that does not reveal its timeline can be used")
	wantServer(t, openForTest(t, both+"/restricted"), former)

	t.Log("an open connection is closed")
	db := openForTest(t, both+"/postgres")
	held, err := db.Conn(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer held.Close()
	wantServer(t, held, former)
	promoted.Exec(t, "SELECT pg_promote()")
	m, _ := monitors.Load(monitorKey{url: both + "/postgres", hosts: former.Addr(t) + "," + promoted.Addr(t)})
	m.(*monitor).tracker.watch() // without waiting for its timer
	_, err = held.ExecContext(t.Context(), "SELECT pg_sleep(120)")
	wantError(t, err, former.Addr(t)+" is a former primary")
	wantServer(t, db, promoted)

	t.Log("a client that has not seen the failover picks the new primary")
	wantServer(t, openForTest(t, both+"/postgres?target_session_attrs=read-write"), promoted)

	t.Log("the former primary is not used while the new one is down")
	promoted.Stop(t)
	wantError(t, openForTest(t, both+"/postgres").PingContext(t.Context()), "is a former primary")
}
