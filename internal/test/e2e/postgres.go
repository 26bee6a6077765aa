//go:build realsql

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Replicated is a job in SQL that reads a database of its own. The database is also the oracle of its views.
type Replicated struct {
	*Job
	Server      *testenv.PostgresServer
	URL         string            // of the database, for a superuser
	PipelineURL string            // the same for the pipeline
	Views       map[string]string // the query of each view that is compared with the database

	pool *pool
}

// NewReplicated creates a database on the shared server, and runs some statements in it.
func NewReplicated(t *testing.T, statements string) *Replicated {
	t.Helper()
	return ReplicatedOn(t, testenv.Postgres(t), statements)
}

// OwnReplicated is like NewReplicated on a server of the test's own. Use it to keep a transaction open, which on the
// shared server would delay the new replication slots of other tests.
func OwnReplicated(t *testing.T, statements string) *Replicated {
	t.Helper()
	return ReplicatedOn(t, OwnLogicalServer(t), statements)
}

// ReplicatedOn is like NewReplicated for a given server.
func ReplicatedOn(t *testing.T, server *testenv.PostgresServer, statements string) *Replicated {
	t.Helper()
	dir := t.TempDir()
	j := &Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	r := &Replicated{Job: j, Server: server, URL: server.Database(t, testenv.CollationC), pool: new(pool)}
	r.PipelineURL = r.URL
	t.Cleanup(r.pool.close)
	t.Cleanup(r.DropSlots)
	r.SQL(statements)
	return r
}

// OwnLogicalServer starts a server that stays configured for logical replication when it is restarted.
func OwnLogicalServer(t *testing.T) *testenv.PostgresServer {
	t.Helper()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	server.Exec(t, "ALTER SYSTEM SET wal_level = logical")
	return server
}

// Session returns a new connection to the database, which the test's end closes.
func (r *Replicated) Session() *pgx.Conn {
	r.T.Helper()
	c, err := pgx.Connect(context.Background(), r.URL)
	if err != nil {
		r.T.Fatal(err)
	}
	r.T.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// try runs statements as one transaction, and returns the first value of the last result.
func (r *Replicated) try(statements string) (first string, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), Patience)
	defer cancel()
	err := r.pool.with(ctx, r.URL, func(c *pgx.Conn) error {
		results, err := c.PgConn().Exec(ctx, statements).ReadAll()
		if n := len(results); err == nil && n > 0 && len(results[n-1].Rows) > 0 {
			first = string(results[n-1].Rows[0][0])
		}
		return err
	})
	return first, err
}

// SQL runs each argument as a transaction, which must succeed. It returns the first value of the last result.
func (r *Replicated) SQL(transactions ...string) (first string) {
	r.T.Helper()
	for _, statements := range transactions {
		var err error
		if first, err = r.try(statements); err != nil {
			r.T.Fatalf("%s: %v", statements, err)
		}
	}
	return first
}

// ExecOn returns a function that runs statements on one connection.
func (r *Replicated) ExecOn() func(statements string) {
	c := r.Session()
	return func(statements string) {
		r.T.Helper()
		if _, err := c.Exec(r.T.Context(), statements); err != nil {
			r.T.Fatal(err)
		}
	}
}

// ValueOn returns the first value of the last of some statements.
func (r *Replicated) ValueOn(c *pgx.Conn, statements string) string {
	r.T.Helper()
	results, err := c.PgConn().Exec(r.T.Context(), statements).ReadAll()
	if err != nil {
		r.T.Fatalf("%s: %v", statements, err)
	}
	return string(results[len(results)-1].Rows[0][0])
}

// Repeat calls f again and again with a connection to the database, until ctx ends. It connects again after an error.
func (r *Replicated) Repeat(ctx context.Context, pause time.Duration, f func(*pgx.Conn) error) {
	for ; ctx.Err() == nil; time.Sleep(pause) {
		c, err := pgx.Connect(ctx, r.URL)
		if err != nil {
			continue // the server is down
		}
		for ; err == nil && ctx.Err() == nil; time.Sleep(pause) {
			err = f(c)
		}
		_ = c.Close(context.Background()) // it has failed, or is no longer needed
		// These classes are those of a deadlock and of a shutdown.
		if e, ok := errors.AsType[*pgconn.PgError](err); ok && e.Code[:2] != "40" && e.Code[:2] != "57" {
			r.T.Errorf("the application has failed: %v", err)
		}
	}
}

// Until waits until a condition holds.
func (r *Replicated) Until(what string, holds func() bool) {
	r.T.Helper()
	if !poll(holds) {
		r.T.Fatalf("not within %s: %s", Patience, what)
	}
}

// UntilTrue waits until a query returns true.
func (r *Replicated) UntilTrue(query string) {
	r.T.Helper()
	r.Until(query, func() bool { return r.SQL(query) == "t" })
}

// AsUser makes the pipeline connect as a new role with the given attributes, and returns its name.
func (r *Replicated) AsUser(attributes string) string {
	r.T.Helper()
	name := strings.ReplaceAll(testenv.Unique("reader"), "-", "_")
	r.SQL(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD 'secret' %s", name, attributes))
	r.T.Cleanup(func() { r.SQL("DROP OWNED BY " + name + " CASCADE; DROP ROLE " + name) })
	u, err := url.Parse(r.URL)
	if err != nil {
		r.T.Fatal(err)
	}
	u.User = url.UserPassword(name, "secret")
	r.PipelineURL = u.String()
	return name
}

// Version returns the major version of the server.
func (r *Replicated) Version() int {
	r.T.Helper()
	n, err := strconv.Atoi(r.SQL("SHOW server_version_num"))
	if err != nil {
		r.T.Fatal(err)
	}
	return n / 10000
}

// Configure changes a setting of the whole server, which must be the test's own.
func (r *Replicated) Configure(setting string) {
	r.T.Helper()
	r.SQL("ALTER SYSTEM SET "+setting, "SELECT pg_reload_conf()")
}

// ServerLog returns the log of the server, which must be the test's own.
func (r *Replicated) ServerLog() string {
	r.T.Helper()
	log, err := os.ReadFile(filepath.Join(r.Server.Dir(), "stdout.log"))
	if err != nil {
		r.T.Fatal(err)
	}
	return string(log)
}

// SpillSoon makes the server write even small transactions to its disk while it decodes them.
const SpillSoon = `DO $$ BEGIN
	EXECUTE format('ALTER DATABASE %I SET logical_decoding_work_mem = %L', current_database(), '64kB');
END $$`

// OurSlots follows FROM in a query for the replication slots of the test's database.
const OurSlots = "pg_replication_slots WHERE database = current_database()"

// DropSlots drops the replication slots of the database, once no process uses them.
func (r *Replicated) DropSlots() {
	r.Until("the slots are dropped", func() bool {
		_, err := r.try("SELECT pg_drop_replication_slot(slot_name) FROM " + OurSlots)
		return err == nil
	})
}

// Slot returns the name of the only slot, once no process uses it.
func (r *Replicated) Slot() string {
	r.T.Helper()
	r.UntilTrue("SELECT count(*) = 1 AND NOT bool_or(active) FROM " + OurSlots)
	return r.SQL("SELECT slot_name FROM " + OurSlots)
}

// BlockSnapshots opens a transaction that every new slot of the server waits for.
func (r *Replicated) BlockSnapshots() (release func()) {
	r.T.Helper()
	c := r.Session()
	r.ValueOn(c, "BEGIN; SELECT txid_current()")
	return func() { r.ValueOn(c, "COMMIT; SELECT 1") }
}

// LeavesNothing checks that the database has no slot and no publication.
func (r *Replicated) LeavesNothing() {
	r.T.Helper()
	if n := r.SQL("SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM " + OurSlots + ")"); n != "0" {
		r.T.Errorf("the database has %s slots and publications", n)
	}
}
