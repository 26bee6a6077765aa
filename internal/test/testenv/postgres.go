package testenv

import (
	"context"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
)

// PostgresVar holds the URL of a PostgreSQL server that all tests of the run share, with a user who may make databases.
const PostgresVar = "TRIDENTD_TEST_POSTGRES"

// oracleVar holds the URL of the server of PostgresWithoutSlots.
const oracleVar = "TRIDENTD_TEST_ORACLE"

const postgresScript = "postgres.sh"

// PostgresServer is a PostgreSQL server.
type PostgresServer struct {
	process
	// URL of the server's database postgres, with user and password.
	URL string
}

// Postgres returns the server that the tests of this run share. If there is none, it starts one for this test. Use
// Database to keep the test's data apart from that of other tests.
//
// A new replication slot waits for the open transactions of all databases on its server. A test that keeps one open
// must therefore use OwnPostgres or PostgresWithoutSlots.
func Postgres(tb testing.TB) *PostgresServer {
	tb.Helper()
	if at := os.Getenv(PostgresVar); at != "" {
		return &PostgresServer{URL: at, process: process{script: postgresScript}}
	}
	return OwnPostgres(tb, Set("wal_level", "logical")) // as scripts/test starts the shared one
}

// PostgresWithoutSlots returns a second shared server, on which tests may keep transactions open but create no
// replication slots. If the run has no such server, it is like Postgres.
func PostgresWithoutSlots(tb testing.TB) *PostgresServer {
	tb.Helper()
	if at := os.Getenv(oracleVar); at != "" {
		return &PostgresServer{URL: at, process: process{script: postgresScript}}
	}
	return Postgres(tb)
}

// OwnPostgres starts a server for this test alone.
func OwnPostgres(tb testing.TB, opts ...Option) *PostgresServer {
	tb.Helper()
	p, addr := ownServer(tb, postgresScript, "tridentd-postgres-", opts)
	return &PostgresServer{URL: addr, process: p}
}

// PostgresRelease starts a server of one release, such as 16.8, for this test alone. The first call on a machine downloads
// it. The test must not be parallel.
func PostgresRelease(tb testing.TB, version string, opts ...Option) *PostgresServer {
	tb.Helper()
	tb.Setenv("PG_VERSION", version)
	return OwnPostgres(tb, opts...)
}

// Follow deletes the server's data, and starts it as a physical standby of another. It keeps its address.
func (p *PostgresServer) Follow(tb testing.TB, primary *PostgresServer, opts ...Option) {
	tb.Helper()
	p.Stop(tb)
	if err := os.RemoveAll(filepath.Join(p.dir, "data")); err != nil {
		tb.Fatalf("testenv: %v", err)
	}
	args := []string{"start", "--dir", p.dir, "--set", "primary_conninfo=" + primary.URL}
	for _, o := range opts {
		o(&args)
	}
	if out, err := run(tb.Context(), startTimeout, p.script, args...); err != nil {
		tb.Fatalf("testenv: the standby didn't start: %v\n%s", err, out)
	}
}

// Addr is host:port of the server, for a Proxy.
func (p *PostgresServer) Addr(tb testing.TB) string {
	tb.Helper()
	u, err := url.Parse(p.URL)
	if err != nil {
		tb.Fatalf("testenv: %s isn't a URL", PostgresVar)
	}
	return u.Host
}

// CollationC is the option of Database for the order of text that SQL pipelines have by default.
const CollationC = "TEMPLATE template0 ENCODING 'UTF8' LOCALE 'C'"

// Database makes a database with a unique name and returns its URL. It is removed when the test ends. The options are
// those of CREATE DATABASE.
func (p *PostgresServer) Database(tb testing.TB, options ...string) string {
	tb.Helper()
	name := strings.ReplaceAll(Unique("test"), "-", "_")
	p.Exec(tb, "CREATE DATABASE "+name+" "+strings.Join(options, " "))
	if p.dir == "" {
		tb.Cleanup(func() {
			if err := execPostgres(context.Background(), p.URL, "DROP DATABASE "+name+" WITH (FORCE)"); err != nil {
				tb.Errorf("testenv: removing database %s: %v", name, err)
			}
		})
	}
	u, err := url.Parse(p.URL)
	if err != nil {
		tb.Fatalf("testenv: %s isn't a URL", PostgresVar)
	}
	u.Path = "/" + name
	return u.String()
}

// Dump returns the output of pg_dump for the database at a URL. The program must be in PG_BIN or in PATH.
func Dump(tb testing.TB, at string, flags ...string) string {
	tb.Helper()
	var failure strings.Builder
	cmd := exec.CommandContext(tb.Context(), filepath.Join(os.Getenv("PG_BIN"), "pg_dump"), append(flags, at)...)
	cmd.Stderr = &failure
	out, err := cmd.Output()
	if err != nil {
		tb.Fatalf("testenv: pg_dump: %v: %s", err, &failure)
	}
	return string(out)
}

// Exec runs a statement in the database postgres.
func (p *PostgresServer) Exec(tb testing.TB, statement string) {
	tb.Helper()
	if err := execPostgres(tb.Context(), p.URL, statement); err != nil {
		tb.Fatalf("testenv: %s: %v", statement, err)
	}
}

func execPostgres(ctx context.Context, at, statement string) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	c, err := pgx.Connect(ctx, at)
	if err != nil {
		return err
	}
	defer c.Close(ctx) //nolint:errcheck // Exec reports any failure of the statement
	_, err = c.Exec(ctx, statement)
	return err
}

// Through rewrites at, the URL of one of the server's databases, so that clients connect through proxy.
func Through(tb testing.TB, at string, proxy *Proxy) string {
	tb.Helper()
	u, err := url.Parse(at)
	if err != nil {
		tb.Fatalf("testenv: %q isn't a URL", at)
	}
	u.Host = proxy.Addr
	return u.String()
}
