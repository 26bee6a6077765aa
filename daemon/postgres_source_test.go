//go:build realsql

package daemon_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// replicated is a job in SQL that reads a database of its own. The database is also the oracle of its views.
type replicated struct {
	*job
	server *testenv.PostgresServer
	url    string // of the database, for a superuser
	as     string // the same for the pipeline
	views  map[string]string
}

// newReplicated creates a database on the shared server, and runs some statements in it.
func newReplicated(t *testing.T, statements string) *replicated {
	t.Helper()
	return replicatedOn(t, testenv.Postgres(t), statements)
}

func replicatedOn(t *testing.T, server *testenv.PostgresServer, statements string) *replicated {
	t.Helper()
	dir := t.TempDir()
	j := &job{t: t, name: "shop", dir: dir, file: filepath.Join(dir, "shop.sql"), data: filepath.Join(dir, "data")}
	r := &replicated{job: j, server: server, url: server.Database(t, testenv.CollationC)}
	r.as = r.url
	t.Cleanup(r.dropSlots)
	r.sql(statements)
	return r
}

// ownLogicalServer starts a server that stays configured for logical replication when it is restarted.
func ownLogicalServer(t *testing.T) *testenv.PostgresServer {
	t.Helper()
	server := testenv.OwnPostgres(t, testenv.Set("wal_level", "logical"))
	server.Exec(t, "ALTER SYSTEM SET wal_level = logical")
	return server
}

// session returns a new connection to the database, which the test's end closes.
func (r *replicated) session() *pgx.Conn {
	r.t.Helper()
	c, err := pgx.Connect(context.Background(), r.url)
	if err != nil {
		r.t.Fatal(err)
	}
	r.t.Cleanup(func() { _ = c.Close(context.Background()) })
	return c
}

// try runs statements as one transaction, and returns the first value of the last result.
func (r *replicated) try(statements string) (first string, _ error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	c, err := pgx.Connect(ctx, r.url)
	if err != nil {
		return "", err
	}
	defer c.Close(ctx) //nolint:errcheck // the statements have reported
	results, err := c.PgConn().Exec(ctx, statements).ReadAll()
	if n := len(results); err == nil && n > 0 && len(results[n-1].Rows) > 0 {
		first = string(results[n-1].Rows[0][0])
	}
	return first, err
}

// sql is try for statements that must succeed. Each argument is a transaction of its own.
func (r *replicated) sql(transactions ...string) (first string) {
	r.t.Helper()
	for _, statements := range transactions {
		var err error
		if first, err = r.try(statements); err != nil {
			r.t.Fatalf("%s: %v", statements, err)
		}
	}
	return first
}

// until waits until a condition holds.
func (r *replicated) until(what string, holds func() bool) {
	r.t.Helper()
	for deadline := time.Now().Add(patience); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			r.t.Fatalf("not within %s: %s", patience, what)
		}
	}
}

// untilTrue waits until a query returns true.
func (r *replicated) untilTrue(query string) {
	r.t.Helper()
	r.until(query, func() bool { return r.sql(query) == "t" })
}

const ourSlots = "pg_replication_slots WHERE database = current_database()"

func (r *replicated) dropSlots() {
	r.until("the slots are dropped", func() bool {
		_, err := r.try("SELECT pg_drop_replication_slot(slot_name) FROM " + ourSlots)
		return err == nil
	})
}

// slot returns the name of the only slot, once no process uses it.
func (r *replicated) slot() string {
	r.t.Helper()
	r.untilTrue("SELECT count(*) = 1 AND NOT bool_or(active) FROM " + ourSlots)
	return r.sql("SELECT slot_name FROM " + ourSlots)
}

// declare writes the pipeline. Each of tables is a name with its columns. statements follow them, such as settings and
// sinks. views has names and queries in turn.
func (r *replicated) declare(statements string, tables []string, views ...string) {
	r.t.Helper()
	text := fmt.Sprintf("SET connections.postgres.url = '%s';\n", r.as)
	for _, table := range tables {
		text += "CREATE TABLE " + table + " WITH (connector = 'postgres');\n"
	}
	text += statements + "\n"
	r.views = map[string]string{}
	for pair := range slices.Chunk(views, 2) {
		r.views[pair[0]] = pair[1]
		text += fmt.Sprintf("CREATE MATERIALIZED VIEW %s AS %s;\n", pair[0], pair[1])
	}
	r.put("shop.sql", text)
}

// Settings for declare.
const (
	checkOften  = "SET connections.postgres.check_every = '50ms';"
	checkNever  = "SET connections.postgres.check_every = '1h';"
	resyncOnGap = "SET connections.postgres.on_gap = 'resync';"
)

// asUser makes the pipeline connect as a new role with the given attributes, and returns its name.
func (r *replicated) asUser(attributes string) string {
	r.t.Helper()
	name := strings.ReplaceAll(testenv.Unique("reader"), "-", "_")
	r.sql(fmt.Sprintf("CREATE ROLE %s LOGIN PASSWORD 'secret' %s", name, attributes))
	r.t.Cleanup(func() { r.sql("DROP OWNED BY " + name + " CASCADE; DROP ROLE " + name) })
	u, err := url.Parse(r.url)
	if err != nil {
		r.t.Fatal(err)
	}
	u.User = url.UserPassword(name, "secret")
	r.as = u.String()
	return name
}

// sortedRows returns the objects of a JSON array, each in one spelling, sorted.
func sortedRows(t *testing.T, array string) []string {
	t.Helper()
	var objects []map[string]any
	dec := json.NewDecoder(strings.NewReader(array))
	dec.UseNumber()
	if err := dec.Decode(&objects); err != nil {
		t.Fatalf("%v: %s", err, array)
	}
	var rows []string
	for _, o := range objects {
		rows = append(rows, fmt.Sprint(o))
	}
	slices.Sort(rows)
	return rows
}

// reader returns a connection for queries of the test. A new one takes longer than most queries, so those that are
// repeated share one.
func (r *replicated) reader() (_ *pgx.Conn, closeIt func()) {
	r.t.Helper()
	c := r.session()
	return c, func() { _ = c.Close(context.Background()) }
}

// answer returns the database's rows for a query.
func (r *replicated) answer(query string) []string {
	r.t.Helper()
	c, closeIt := r.reader()
	defer closeIt()
	return r.answerOn(c, query)
}

func (r *replicated) answerOn(c *pgx.Conn, query string) []string {
	r.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	results, err := c.PgConn().Exec(ctx, "SELECT coalesce(json_agg(whole), '[]') FROM ("+query+") whole").ReadAll()
	if err != nil {
		r.t.Fatalf("%s: %v", query, err)
	}
	return sortedRows(r.t, string(results[0].Rows[0][0]))
}

// difference describes the first view that differs from the database, or returns "". Views have integers and text.
func (r *replicated) difference() string {
	r.t.Helper()
	c, closeIt := r.reader()
	defer closeIt()
	return r.differenceOn(c)
}

func (r *replicated) differenceOn(c *pgx.Conn) string {
	r.t.Helper()
	for _, view := range slices.Sorted(maps.Keys(r.views)) {
		code, out, errs := r.command("query", view, "--format", "json")
		if code != 0 {
			return errs
		}
		if got, want := sortedRows(r.t, out), r.answerOn(c, r.views[view]); !slices.Equal(got, want) {
			return fmt.Sprintf("view %s:\n got %.2000s\nwant %.2000s", view, fmt.Sprint(got), fmt.Sprint(want))
		}
	}
	return ""
}

// catchesUp runs the pipeline until it has caught up, checks its views, and returns its log.
func (r *replicated) catchesUp() string {
	r.t.Helper()
	log := r.run(0)
	if d := r.difference(); d != "" {
		r.t.Fatalf("%s\n%s", d, log)
	}
	return log
}

// follows waits until the views of the running pipeline equal the database.
func (r *replicated) follows() {
	r.t.Helper()
	c, closeIt := r.reader()
	defer closeIt()
	r.until("the views equal the database", func() bool { return r.differenceOn(c) == "" })
}

const (
	ordersTable       = "orders (id int PRIMARY KEY, customer text, amount int)"
	createShop        = "CREATE TABLE " + ordersTable + "; INSERT INTO orders SELECT i, 'c' || i % 3, i FROM generate_series(1, 30) i"
	revenueByCustomer = "SELECT customer, count(*) AS n, sum(amount) AS total FROM orders GROUP BY customer"
)

// declareShop declares the table of createShop, and a view.
func (r *replicated) declareShop(settings string) {
	r.t.Helper()
	r.declare(settings, []string{ordersTable}, "revenue", revenueByCustomer)
}

// loadedShop returns a stopped pipeline that has loaded the table of createShop.
func loadedShop(t *testing.T, settings string) *replicated {
	t.Helper()
	r := newReplicated(t, createShop)
	r.declareShop(settings)
	r.catchesUp()
	return r
}

func TestPostgresShowsRecordsAsJSON(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, "")
	p := r.spawn("run", "--listen", "127.0.0.1:0")
	p.becomes("it runs", func(st *server.Status) bool { return len(st.Databases) == 1 })
	_, records := p.get("/api/v1/batches/1/records")
	r.tells(records, `\"op\":\"set\"`, `\"customer\":\"c1\"`)
}
