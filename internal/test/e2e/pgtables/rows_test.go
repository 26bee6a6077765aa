//go:build realsql

package pgtables_test

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/admin"
	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file checks that the rows of PostgreSQL's tables arrive, in each language.

// randomChange returns a statement on one of the tables of TestPostgresRandomTransactions.
func randomChange(rng *rand.Rand) string {
	key, other, n := rng.IntN(12), rng.IntN(12), rng.IntN(4)
	large := fmt.Sprintf("repeat('%d', 3000)", rng.IntN(1000))
	if rng.IntN(60) == 0 {
		return "TRUNCATE " + []string{"docs", "whole", "log", "visits", "docs, log"}[rng.IntN(5)]
	}
	table := []string{"docs", "docs", "whole"}[rng.IntN(3)]
	choices := []string{
		fmt.Sprintf("INSERT INTO %s VALUES (%d, %d, %s, %s || 'b') ON CONFLICT DO NOTHING", table, key, n, large, large),
		fmt.Sprintf("INSERT INTO %s VALUES (%d, NULL, '', %s) ON CONFLICT DO NOTHING", table, key, large),
		fmt.Sprintf("UPDATE %s SET n = %d WHERE id %% 3 = %d", table, n, key%3),
		fmt.Sprintf("UPDATE %s SET a = %s WHERE id = %d", table, large, key),
		fmt.Sprintf("UPDATE %[1]s SET id = %[2]d WHERE id = (SELECT min(id) FROM %[1]s) AND NOT EXISTS (SELECT FROM %[1]s WHERE id = %[2]d)", table, other),
		fmt.Sprintf("UPDATE %[1]s SET id = id + 100; UPDATE %[1]s SET b = %[2]s WHERE id = 100 + %[3]d; UPDATE %[1]s SET id = (id + %[4]d) %% 12", table, large, key, n),
		fmt.Sprintf("DELETE FROM %s WHERE id = %d", table, key),
		fmt.Sprintf("INSERT INTO log SELECT nullif(%d, 0), CASE WHEN %d = 0 THEN %s END FROM generate_series(0, %d)", n, key%4, large, other),
		fmt.Sprintf("UPDATE log SET n = %d WHERE ctid IN (SELECT ctid FROM log LIMIT %d)", n, key),
		fmt.Sprintf("DELETE FROM log WHERE ctid IN (SELECT ctid FROM log WHERE n = %d LIMIT %d)", n, key),
		fmt.Sprintf("INSERT INTO visits VALUES (%d, %s) ON CONFLICT DO NOTHING", key, large),
		fmt.Sprintf("UPDATE visits SET id = %[1]d WHERE id = %[2]d AND NOT EXISTS (SELECT FROM visits WHERE id = %[1]d)", other, key),
	}
	return choices[rng.IntN(len(choices))]
}

// Covers large values that updates leave alone, also while keys change several times in a batch, equal rows in a table
// without a key, rows that move between partitions, truncates, and a sink in the same database.
func TestPostgresRandomTransactions(t *testing.T) {
	t.Parallel()
	tables := []string{
		"docs (id int PRIMARY KEY, n int, a text, b text)", "whole (id int PRIMARY KEY, n int, a text, b text)",
		"log (n int, a text)", "visits (id int PRIMARY KEY, a text)",
	}
	r := e2e.NewReplicated(t, "CREATE TABLE "+strings.Join(tables, "; CREATE TABLE ")+` PARTITION BY HASH (id);
		ALTER TABLE docs ALTER a SET STORAGE EXTERNAL, ALTER b SET STORAGE EXTERNAL;
		ALTER TABLE whole ALTER a SET STORAGE EXTERNAL, ALTER b SET STORAGE EXTERNAL, REPLICA IDENTITY FULL;
		ALTER TABLE log ALTER a SET STORAGE EXTERNAL, REPLICA IDENTITY FULL;
		ALTER TABLE visits ALTER a SET STORAGE EXTERNAL;
		CREATE TABLE visits0 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE visits1 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 1);
		CREATE TABLE unvisited (id int PRIMARY KEY, a text)`)
	r.SQL(e2e.SpillSoon)
	const unvisited = "SELECT id, md5(a) AS a FROM docs WHERE id NOT IN (SELECT id FROM visits)"
	r.Declare("SET batch.max_records = 25; CREATE TABLE unvisited WITH (connector = 'postgres', table = 'unvisited', key = 'id') AS "+unvisited+";",
		tables,
		"documents", "SELECT id, n, md5(a) AS a, md5(b) AS b FROM docs UNION ALL SELECT id, n, md5(a), md5(b) FROM whole",
		"entries", "SELECT n, md5(a) AS a FROM log",
		"pages", "SELECT id, md5(v.a) AS a, count(l.n) AS n FROM visits v LEFT JOIN log l ON l.n = v.id GROUP BY 1, 2")
	seed, rounds := testenv.Seeds(t, 1)[0], 5
	if testenv.Full() {
		rounds = 100
	}
	rng := rand.New(rand.NewPCG(seed, 0))
	for round := range rounds {
		var transactions []string
		for range 15 {
			transactions = append(transactions, "BEGIN")
			for range 1 + rng.IntN(8) {
				savepoint := []string{"%s", "%s", "SAVEPOINT s; %s", "SAVEPOINT s; %s; ROLLBACK TO s"}[rng.IntN(4)]
				transactions = append(transactions, fmt.Sprintf(savepoint, randomChange(rng)))
			}
			transactions = append(transactions, []string{"COMMIT", "COMMIT", "COMMIT", "ROLLBACK"}[rng.IntN(4)])
		}
		r.SQL(strings.Join(transactions, ";\n"))
		if round%4 == 3 {
			r.Does("resync", "log", "docs")
		}
		r.CatchesUp()
		if got, want := fmt.Sprint(r.Answer("TABLE unvisited")), fmt.Sprint(r.Answer(unvisited)); got != want {
			t.Fatalf("the sink has %s, want %s", got, want)
		}
	}
	r.DropSlots()
	r.Tells(r.Does("replay", "--verify"), "final state equal")
}

// PostgreSQL 18 reports such a rollback, although it has sent none of the rows.
func TestPostgresLargeRollbackWithSavepoints(t *testing.T) {
	t.Parallel()
	const table = "notes (id int PRIMARY KEY, body text)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table)
	r.SQL(e2e.SpillSoon)
	r.Declare("", []string{table}, "counted", "SELECT count(*) AS n FROM notes")
	r.CatchesUp()
	r.SQL(`BEGIN; SAVEPOINT s; INSERT INTO notes VALUES (0, ''); RELEASE s;
		INSERT INTO notes SELECT i, repeat('x', 100) FROM generate_series(1, 2000) i; ROLLBACK`)
	r.SQL("INSERT INTO notes VALUES (1, 'kept')")
	r.CopiesNothing()
}

// Each txid has a state of the database, however small the batches are, and the load is a single one.
func TestPostgresTransactionsApplyWhole(t *testing.T) {
	t.Parallel()
	tables := []string{"checking (id int PRIMARY KEY, n int)", "savings (id int PRIMARY KEY, n int)"}
	r := e2e.NewReplicated(t, "CREATE TABLE "+strings.Join(tables, "; CREATE TABLE ")+`;
		INSERT INTO checking SELECT i, 10 FROM generate_series(1, 50) i; INSERT INTO savings TABLE checking`)
	r.Declare("SET batch.max_records = 1;", tables, "money", "SELECT sum(n) AS total FROM (TABLE checking UNION ALL TABLE savings) a")
	r.CatchesUp()
	for i := range 4 {
		r.SQL(fmt.Sprintf("UPDATE checking SET n = n - 1 WHERE id > %[1]d; UPDATE savings SET n = n + 1 WHERE id > %[1]d", 10*i))
	}
	r.CatchesUp()
	entries := r.Ledger()
	if len(entries) != 5 {
		t.Errorf("the load and four transactions took %d batches", len(entries))
	}
	for _, e := range entries {
		r.Tells(r.Does("query", "money", "--at-txid", e.Txid.String(), "--format", "csv"), "total\n1000\n")
	}
	r.Tells(r.Does("explain", "checking", "50"), " checking [0,51)")
}

// A half-loaded anti-join has rows that never existed, and a half-loaded table may have a count of zero.
func TestPostgresSinksSeeNoPartialLoad(t *testing.T) {
	t.Parallel()
	tables := []string{e2e.OrdersTable, "people (name text PRIMARY KEY)"}
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+tables[1]+`; INSERT INTO people VALUES ('c0'), ('c1');
		CREATE TABLE events (op text, id int)`)
	r.Declare(`SET batch.max_records = 5; SET on_bad_record = 'stop';
		CREATE TABLE events WITH (connector = 'postgres', table = 'events', changes.op = 'op') AS
		SELECT id FROM orders WHERE customer NOT IN (SELECT name FROM people) AND id < 10;`,
		tables, "share", "SELECT (SELECT count(*) FROM orders) / (SELECT count(*) FROM people) AS n")
	events := func(want string) {
		t.Helper()
		if got := r.SQL("SELECT string_agg(op || id, ' ' ORDER BY id, op) FROM events"); got != want {
			t.Errorf("the sink has %q, want %q", got, want)
		}
	}
	r.CatchesUp()
	events("insert2 insert5 insert8")
	r.DropSlots()
	r.SQL("DELETE FROM orders WHERE id = 5; UPDATE orders SET customer = 'new' WHERE id = 3")
	r.Does("resync")
	r.CatchesUp()
	events("insert2 insert3 delete5 insert5 insert8")
}

func TestPostgresReadsWaitForTheLoad(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	proxy := testenv.NewProxy(t, r.Server.Addr(t))
	r.PipelineURL = testenv.Through(t, r.URL, proxy)
	loading := func(view string) {
		t.Helper()
		r.Await("a failure to connect", func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), "connect") })
		code, _, errs := r.Command("query", view)
		if code == 0 || !strings.Contains(errs, "still loading") {
			t.Fatalf("%s: exit %d\n%s", view, code, errs)
		}
	}
	proxy.Refuse()
	r.DeclareShop("")
	stop := r.Start()
	loading("revenue")
	proxy.Accept(t)
	r.Follows()

	// A new table or column holds back only what reads it.
	const people = "people (name text PRIMARY KEY)"
	r.SQL("CREATE TABLE " + people + "; INSERT INTO people VALUES ('c1'); ALTER TABLE orders ADD note text DEFAULT 'x'")
	views := []string{
		"revenue", e2e.RevenueByCustomer, "strangers", "SELECT id FROM orders WHERE customer NOT IN (SELECT name FROM people)",
		"notes", "SELECT id FROM orders WHERE note IS NULL",
	}
	const wider = "orders (id int PRIMARY KEY, customer text, amount int, note text)"
	r.Declare("", []string{wider, people}, views...)
	stop()
	r.Does("migrate")
	proxy.Refuse()
	r.Start()
	for _, name := range []string{"strangers", "people", "notes", "orders"} {
		loading(name)
	}
	if rows := r.Rows("revenue"); len(rows) != 3 {
		t.Errorf("revenue has %q", rows)
	}
	proxy.Accept(t)
	r.Follows()
}

// A reload refuses what the database lacks, and copies what it adds. A sink that it adds gets no row of the time
// before that.
func TestPostgresReloadAddsTablesAndColumns(t *testing.T) {
	t.Parallel()
	const people = "people (name text PRIMARY KEY)"
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+people+`; INSERT INTO people VALUES ('c0'), ('c1');
		ALTER TABLE orders ADD note text DEFAULT 'x'; CREATE TABLE events (op text, id int, note text)`)
	r.DeclareShop("")
	r.Start()
	r.Follows()
	for says, table := range map[string]string{"peple": "peple (name text PRIMARY KEY)", "nme": "people (nme text PRIMARY KEY)"} {
		r.DeclareShop("CREATE TABLE " + table + " WITH (connector = 'postgres');")
		r.Tells(r.ExitsWith(2, "reload"), says, "the previous version keeps running")
	}
	r.Declare(`CREATE TABLE events WITH (connector = 'postgres', table = 'events', changes.op = 'op') AS
		SELECT id, note FROM orders WHERE customer NOT IN (SELECT name FROM people) AND id < 7;`,
		[]string{"orders (id int PRIMARY KEY, customer text, amount int, note text)", people},
		"revenue", e2e.RevenueByCustomer, "notes", "SELECT id, note FROM orders JOIN people ON name = customer")
	r.Tells(r.Succeeds("reload"), "table orders: it is copied from its source again")
	r.SQL("UPDATE orders SET note = 'y' WHERE id > 20")
	r.Follows()
	if got := r.SQL("SELECT string_agg(concat(op, id, note), ' ' ORDER BY id) FROM events"); got != "insert2x insert5x" {
		t.Errorf("the sink has %q", got)
	}
}

// The view counts keeps its rows while its input changes, so the previous plan, which has the removed table, computes a
// copy of that input.
func TestPostgresRemovesATableWhileAViewKeepsItsRows(t *testing.T) {
	t.Parallel()
	const (
		people = "people (name text PRIMARY KEY)"
		joined = " FROM orders a LEFT JOIN revenue b ON b.customer = a.customer"
		shares = "SELECT a.id, a.customer, b.total"
		counts = "SELECT customer, count(*) AS n FROM shares GROUP BY customer"
	)
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+people+
		"; CREATE VIEW revenue AS "+e2e.RevenueByCustomer+"; CREATE VIEW shares AS "+shares+joined)
	declare := func(columns string, tables ...string) {
		r.Declare("SET migration.auto = true;", tables, "revenue", e2e.RevenueByCustomer, "shares", columns+joined, "counts", counts)
	}
	declare(shares, e2e.OrdersTable, people)
	r.CatchesUp()
	declare(shares+", a.amount", e2e.OrdersTable)
	r.CatchesUp()
	r.SQL("DELETE FROM orders WHERE id > 2")
	r.CatchesUp()
}

func TestPostgresRemovingTheLastTableWarnsOfTheSlot(t *testing.T) {
	t.Parallel()
	const other = `CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks*', format = 'json');
		CREATE MATERIALIZED VIEW clicked AS TABLE clicks;`
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(other)
	stop := r.Start()
	r.Follows()
	r.Lacks(r.Succeeds("reload"), "replication slot")

	says := []string{"warning: connection postgres", "replication slot remains", "the detach command"}
	r.Declare(other, nil)
	r.Tells(r.Succeeds("reload"), says...)
	stop()
	r.Tells(r.Succeeds("migrate", "--dry-run"), says...)
	r.Tells(r.Succeeds("migrate"), says...)
	r.Tells(r.Succeeds("migrate", "--drop", "orders"), says...)

	r.DeclareShop(other)
	r.Tells(r.Succeeds("detach"), "dropped the replication slot")
	r.Declare(other, nil)
	r.Lacks(r.Succeeds("migrate"), "replication slot")
}

// The settings of the database, the role and the URL must not change the text of values.
func TestPostgresIgnoresSettingsOfText(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, d date, at timestamptz, f float8, b bytea, i interval, s text)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table)
	role := r.AsUser("SUPERUSER")
	r.PipelineURL += "&DateStyle=German&options=-cbytea_output%3Descape"
	r.SQL(fmt.Sprintf(`ALTER ROLE %[1]s SET timezone = 'Asia/Kolkata'; ALTER ROLE %[1]s SET extra_float_digits = -3;
		ALTER ROLE %[1]s SET intervalstyle = sql_standard; ALTER ROLE %[1]s SET client_encoding = LATIN1;
		ALTER ROLE %[1]s SET statement_timeout = 1`, role))
	r.Declare("", []string{"t (id int PRIMARY KEY, d text, at text, f text, b text, i text, s text)"},
		"v", "SELECT id, d::text, at::text, f::text, b::text, i::text, s FROM t")
	for id := range 2 {
		r.SQL(fmt.Sprintf(`INSERT INTO t VALUES (%d, '2026-03-04', '2026-10-25 01:30+00', 0.1::float8 + 0.2, '\x00ff', '1 mon -2 days', 'ü€')`, id))
		r.CatchesUp()
	}
}

func TestPostgresValuesThatDoNotFit(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE t (id int PRIMARY KEY, n text); INSERT INTO t VALUES (1, '5'), (2, '0')")
	tables := []string{"t (id int PRIMARY KEY, n int)"}
	r.Declare("", tables, "shares", "SELECT id, 100 / n AS share FROM t")
	r.Run(0) // fail_view is the default
	r.FailsWith(batch.CodeViewFailed, "query", "shares").Says("division by zero")
	r.SQL("UPDATE t SET n = '4' WHERE id = 2")
	r.Run(0)
	r.Holds("shares", "1,20", "2,25")
	r.SQL("UPDATE t SET n = 'many' WHERE id = 2")
	r.Replace("(connector = 'postgres')", "(connector = 'postgres', on_bad_record = 'stop')")
	r.HaltsWith(batch.CodeBadRecord).Says("column n", "many", "on_bad_record")
	r.Replace("'stop'", "'skip'")
	r.Run(0)
	r.Holds("shares", "1,20")
	r.Tells(strings.Join(r.Rows("_rejected"), "\n"), "column n")
}

// A row that cannot be read must not keep stopping the pipeline once it is corrected.
func TestPostgresResyncSkipsABadRecord(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE t (id int PRIMARY KEY, n text); INSERT INTO t VALUES (1, 'many')")
	r.Declare("SET on_bad_record = 'stop';", []string{"t (id int PRIMARY KEY, n int)"}, "v", "SELECT id, n::int FROM t")
	for range 2 { // in the copy, and in the stream
		advice := r.HaltsWith(batch.CodeBadRecord)
		r.SQL("UPDATE t SET n = '7'")
		advice.Follow("resync")
		r.CatchesUp()
		r.SQL("UPDATE t SET n = 'many'")
	}
}

func TestPostgresInYAML(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE SCHEMA "My.Shop"; CREATE TABLE "My.Shop"."Order" (id int PRIMARY KEY, paid bool, total numeric, doc jsonb, at timestamptz);
		INSERT INTO "My.Shop"."Order" VALUES (1, true, 2.50, '{"tag": "a"}', '2026-01-02 03:04:05+01'), (2, false, 1, 'null', NULL)`)
	r.File = filepath.Join(r.Dir, "pipeline.yaml")
	r.Rewrite(nil, `pipeline: shop
connections: {postgres: {url: "`+r.URL+`"}}
sources:
  changes:
    postgres: {table: '"My.Shop".Order'}
    types: {id: int, paid: bool, total: decimal, doc: any, at: timestamp}
states:
  orders: {latest: {from: changes, key: id}}
streams:
  paid:
    from: orders
    steps:
      - filter: paid
      - aggregate: {total: sum(total), last: max(at)}
`)
	r.Run(0)
	r.Holds("paid", "2.5,2026-01-02T02:04:05Z")
	r.SQL(`UPDATE "My.Shop"."Order" SET paid = NOT paid`)
	r.Run(0)
	r.Holds("paid", "1,")
	r.Tells(r.Does("query", "orders", "1", "--format", "json"), `"tag"`)
	r.Does("resync", "orders")
	r.Tells(r.Run(0), "a table is copied")
}

func TestPostgresInGo(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric, placed_at timestamptz, extra jsonb, other int);
		INSERT INTO orders VALUES (1, 'ann', 2.5, '2026-01-02 03:04:05+00', '{"a": 1}'), (2, NULL, 4, NULL, '{}')`)
	type order struct {
		ID       int64
		Customer *string
		Amount   decimal.Decimal
		PlacedAt time.Time
		Extra    map[string]int
	}
	p := engine.New("shop")
	orders := engine.Replicate[int64, order](p, "orders", postgres.Database{URL: r.URL}.Table("orders"), "id")
	rows := engine.GroupRows(engine.FromTable(orders), func(o order) bool { return o.Customer != nil }, "known")
	engine.AggregateRows(rows, "counts", engine.Count[order]("n"))
	r.Job = e2e.GoJob(t, p)
	r.Run(0)
	r.Holds("counts", "false,1", "true,1")
	r.SQL("UPDATE orders SET customer = 'bob', id = 3 WHERE id = 2")
	r.Run(0)
	r.Holds("counts", "true,2")
	r.Tells(strings.Join(r.Rows("orders", "1"), "\n"), "ann,2.5,2026-01-02T03:04:05Z", `""a""`)

	target := admin.Target{Pipeline: p, DataDir: r.Data}
	if err := admin.Detach(t.Context(), target); err != nil {
		t.Fatal(err)
	}
	r.SQL("DELETE FROM orders WHERE id = 1")
	r.Run(0)
	r.Holds("counts", "true,1")
	if err := admin.Resync(t.Context(), target, "absent"); err == nil || !strings.Contains(err.Error(), "it reads orders") {
		t.Errorf("resync of an unknown table: %v", err)
	}
}

// One pipeline can read two databases, and join them.
func TestPostgresTwoDatabases(t *testing.T) {
	t.Parallel()
	r, crm := e2e.NewReplicated(t, e2e.CreateShop), e2e.NewReplicated(t, "CREATE TABLE people (name text PRIMARY KEY); INSERT INTO people VALUES ('c1')")
	r.Declare(fmt.Sprintf("CREATE TABLE people (name text PRIMARY KEY) WITH (connector = 'postgres', url = '%s', connection = 'crm');", crm.URL),
		[]string{e2e.OrdersTable}, "known", "SELECT count(*) AS n FROM orders JOIN people ON name = customer")
	r.Run(0)
	r.Holds("known", "10")
	crm.SQL("INSERT INTO people VALUES ('c2')")
	r.SQL("DELETE FROM orders WHERE id = 1")
	r.Run(0)
	r.Holds("known", "19")
}

// The input is trimmed with the ledger, and a replay then begins at a base.
func TestPostgresInputIsTrimmedWithTheLedger(t *testing.T) {
	t.Parallel()
	r := e2e.LoadedShop(t, "SET ledger.retention.batches = 2;")
	for i := range 5 {
		r.SQL(fmt.Sprintf("UPDATE orders SET amount = %d", i))
		r.CatchesUp()
	}
	if first := r.Ledger()[0].Txid; first == 1 {
		t.Error("the ledger was not trimmed")
	}
	r.DropSlots()
	r.Tells(r.Does("replay", "--verify"), "final state equal")
}

// A standby continues from the journal, with the slot of the leader, and the input that it has kept.
func TestPostgresWithAJournal(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop(fmt.Sprintf("SET ledger.postgres.url = '%s';", r.URL))
	r.CatchesUp()
	slot := r.Slot()
	r.SQL("UPDATE orders SET amount = 0 WHERE id < 9")
	r.Job = r.Elsewhere()
	if log := r.CatchesUp(); strings.Contains(log, "is copied") || r.Slot() != slot {
		t.Errorf("another machine has not continued with slot %s:\n%s", slot, log)
	}
	r.DropSlots()
	r.Tells(r.Elsewhere().Does("replay", "--verify"), "final state equal")
}
