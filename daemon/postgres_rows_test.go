//go:build realsql

package daemon_test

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
	"github.com/tridentd/tridentd/internal/test/testenv"
	"github.com/tridentd/tridentd/server"
)

// This file checks that the rows of PostgreSQL's tables arrive, in each language.

// spillSoon makes the server write even small transactions to its disk while it decodes them.
const spillSoon = `DO $$ BEGIN
	EXECUTE format('ALTER DATABASE %I SET logical_decoding_work_mem = %L', current_database(), '64kB');
END $$`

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
	r := newReplicated(t, "CREATE TABLE "+strings.Join(tables, "; CREATE TABLE ")+` PARTITION BY HASH (id);
		ALTER TABLE docs ALTER a SET STORAGE EXTERNAL, ALTER b SET STORAGE EXTERNAL;
		ALTER TABLE whole ALTER a SET STORAGE EXTERNAL, ALTER b SET STORAGE EXTERNAL, REPLICA IDENTITY FULL;
		ALTER TABLE log ALTER a SET STORAGE EXTERNAL, REPLICA IDENTITY FULL;
		ALTER TABLE visits ALTER a SET STORAGE EXTERNAL;
		CREATE TABLE visits0 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 0);
		CREATE TABLE visits1 PARTITION OF visits FOR VALUES WITH (MODULUS 2, REMAINDER 1);
		CREATE TABLE unvisited (id int PRIMARY KEY, a text)`)
	r.sql(spillSoon)
	const unvisited = "SELECT id, md5(a) AS a FROM docs WHERE id NOT IN (SELECT id FROM visits)"
	r.declare("SET batch.max_records = 25; CREATE TABLE unvisited WITH (connector = 'postgres', table = 'unvisited', key = 'id') AS "+unvisited+";",
		tables,
		"documents", "SELECT id, n, md5(a) AS a, md5(b) AS b FROM docs UNION ALL SELECT id, n, md5(a), md5(b) FROM whole",
		"entries", "SELECT n, md5(a) AS a FROM log",
		"pages", "SELECT id, md5(v.a) AS a, count(l.n) AS n FROM visits v LEFT JOIN log l ON l.n = v.id GROUP BY 1, 2")
	seed, rounds := rand.Uint64(), 5
	if testenv.Full() {
		rounds = 100
	}
	t.Logf("seed %d", seed)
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
		r.sql(strings.Join(transactions, ";\n"))
		if round%4 == 3 {
			r.does("resync", "log", "docs")
		}
		r.catchesUp()
		if got, want := fmt.Sprint(r.answer("TABLE unvisited")), fmt.Sprint(r.answer(unvisited)); got != want {
			t.Fatalf("the sink has %s, want %s", got, want)
		}
	}
	r.dropSlots()
	r.tells(r.does("replay", "--verify"), "final state equal")
}

// Each txid has a state of the database, however small the batches are, and the load is a single one.
func TestPostgresTransactionsApplyWhole(t *testing.T) {
	t.Parallel()
	tables := []string{"checking (id int PRIMARY KEY, n int)", "savings (id int PRIMARY KEY, n int)"}
	r := newReplicated(t, "CREATE TABLE "+strings.Join(tables, "; CREATE TABLE ")+`;
		INSERT INTO checking SELECT i, 10 FROM generate_series(1, 50) i; INSERT INTO savings TABLE checking`)
	r.declare("SET batch.max_records = 1;", tables, "money", "SELECT sum(n) AS total FROM (TABLE checking UNION ALL TABLE savings) a")
	r.catchesUp()
	for i := range 4 {
		r.sql(fmt.Sprintf("UPDATE checking SET n = n - 1 WHERE id > %[1]d; UPDATE savings SET n = n + 1 WHERE id > %[1]d", 10*i))
	}
	r.catchesUp()
	entries := r.ledger()
	if len(entries) != 5 {
		t.Errorf("the load and four transactions took %d batches", len(entries))
	}
	for _, e := range entries {
		r.tells(r.does("query", "money", "--at-txid", e.Txid.String(), "--format", "csv"), "total\n1000\n")
	}
	r.tells(r.does("explain", "checking", "50"), " checking [0,51)")
}

// A half-loaded anti-join has rows that never existed, and a half-loaded table may have a count of zero.
func TestPostgresSinksSeeNoPartialLoad(t *testing.T) {
	t.Parallel()
	tables := []string{ordersTable, "people (name text PRIMARY KEY)"}
	r := newReplicated(t, createShop+"; CREATE TABLE "+tables[1]+`; INSERT INTO people VALUES ('c0'), ('c1');
		CREATE TABLE events (op text, id int)`)
	r.declare(`SET batch.max_records = 5; SET on_bad_record = 'stop';
		CREATE TABLE events WITH (connector = 'postgres', table = 'events', changes.op = 'op') AS
		SELECT id FROM orders WHERE customer NOT IN (SELECT name FROM people) AND id < 10;`,
		tables, "share", "SELECT (SELECT count(*) FROM orders) / (SELECT count(*) FROM people) AS n")
	events := func(want string) {
		t.Helper()
		if got := r.sql("SELECT string_agg(op || id, ' ' ORDER BY id, op) FROM events"); got != want {
			t.Errorf("the sink has %q, want %q", got, want)
		}
	}
	r.catchesUp()
	events("insert2 insert5 insert8")
	r.dropSlots()
	r.sql("DELETE FROM orders WHERE id = 5; UPDATE orders SET customer = 'new' WHERE id = 3")
	r.does("resync")
	r.catchesUp()
	events("insert2 insert3 delete5 insert5 insert8")
}

func TestPostgresReadsWaitForTheLoad(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	proxy := testenv.NewProxy(t, r.server.Addr(t))
	r.as = testenv.Through(t, r.url, proxy)
	loading := func(view string) {
		t.Helper()
		r.await("a failure to connect", func(st *server.Status) bool { return strings.Contains(fmt.Sprint(st.Reasons), "connect") })
		code, _, errs := r.command("query", view)
		if code == 0 || !strings.Contains(errs, "still loading") {
			t.Fatalf("%s: exit %d\n%s", view, code, errs)
		}
	}
	proxy.Refuse()
	r.declareShop("")
	stop := r.start()
	loading("revenue")
	proxy.Accept(t)
	r.follows()

	// A new table or column holds back only what reads it.
	const people = "people (name text PRIMARY KEY)"
	r.sql("CREATE TABLE " + people + "; INSERT INTO people VALUES ('c1'); ALTER TABLE orders ADD note text DEFAULT 'x'")
	views := []string{
		"revenue", revenueByCustomer, "strangers", "SELECT id FROM orders WHERE customer NOT IN (SELECT name FROM people)",
		"notes", "SELECT id FROM orders WHERE note IS NULL",
	}
	const wider = "orders (id int PRIMARY KEY, customer text, amount int, note text)"
	r.declare("", []string{wider, people}, views...)
	stop()
	r.does("migrate")
	proxy.Refuse()
	r.start()
	for _, name := range []string{"strangers", "people", "notes", "orders"} {
		loading(name)
	}
	if rows := r.rows("revenue"); len(rows) != 3 {
		t.Errorf("revenue has %q", rows)
	}
	proxy.Accept(t)
	r.follows()
}

// A reload refuses what the database lacks, and copies what it adds. A sink that it adds gets no row of the time
// before that.
func TestPostgresReloadAddsTablesAndColumns(t *testing.T) {
	t.Parallel()
	const people = "people (name text PRIMARY KEY)"
	r := newReplicated(t, createShop+"; CREATE TABLE "+people+`; INSERT INTO people VALUES ('c0'), ('c1');
		ALTER TABLE orders ADD note text DEFAULT 'x'; CREATE TABLE events (op text, id int, note text)`)
	r.declareShop("")
	r.start()
	r.follows()
	for says, table := range map[string]string{"peple": "peple (name text PRIMARY KEY)", "nme": "people (nme text PRIMARY KEY)"} {
		r.declareShop("CREATE TABLE " + table + " WITH (connector = 'postgres');")
		r.tells(r.exitsWith(2, "reload"), says, "the previous version keeps running")
	}
	r.declare(`CREATE TABLE events WITH (connector = 'postgres', table = 'events', changes.op = 'op') AS
		SELECT id, note FROM orders WHERE customer NOT IN (SELECT name FROM people) AND id < 7;`,
		[]string{"orders (id int PRIMARY KEY, customer text, amount int, note text)", people},
		"revenue", revenueByCustomer, "notes", "SELECT id, note FROM orders JOIN people ON name = customer")
	r.tells(r.succeeds("reload"), "table orders: it is copied from its source again")
	r.sql("UPDATE orders SET note = 'y' WHERE id > 20")
	r.follows()
	if got := r.sql("SELECT string_agg(concat(op, id, note), ' ' ORDER BY id) FROM events"); got != "insert2x insert5x" {
		t.Errorf("the sink has %q", got)
	}
}

func TestPostgresRemovingTheLastTableWarnsOfTheSlot(t *testing.T) {
	t.Parallel()
	const other = `CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks*', format = 'json');
		CREATE MATERIALIZED VIEW clicked AS TABLE clicks;`
	r := newReplicated(t, createShop)
	r.declareShop(other)
	stop := r.start()
	r.follows()
	r.lacks(r.succeeds("reload"), "replication slot")

	says := []string{"warning: connection postgres", "replication slot remains", "`tridentd detach`"}
	r.declare(other, nil)
	r.tells(r.succeeds("reload"), says...)
	stop()
	r.tells(r.succeeds("migrate", "--dry-run"), says...)
	r.tells(r.succeeds("migrate"), says...)
	r.tells(r.succeeds("migrate", "--drop", "orders"), says...)

	r.declareShop(other)
	r.tells(r.succeeds("detach"), "dropped the replication slot")
	r.declare(other, nil)
	r.lacks(r.succeeds("migrate"), "replication slot")
}

// The settings of the database, the role and the URL must not change the text of values.
func TestPostgresIgnoresSettingsOfText(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, d date, at timestamptz, f float8, b bytea, i interval, s text)"
	r := newReplicated(t, "CREATE TABLE "+table)
	role := r.asUser("SUPERUSER")
	r.as += "&DateStyle=German&options=-cbytea_output%3Descape"
	r.sql(fmt.Sprintf(`ALTER ROLE %[1]s SET timezone = 'Asia/Kolkata'; ALTER ROLE %[1]s SET extra_float_digits = -3;
		ALTER ROLE %[1]s SET intervalstyle = sql_standard; ALTER ROLE %[1]s SET client_encoding = LATIN1;
		ALTER ROLE %[1]s SET statement_timeout = 1`, role))
	r.declare("", []string{"t (id int PRIMARY KEY, d text, at text, f text, b text, i text, s text)"},
		"v", "SELECT id, d::text, at::text, f::text, b::text, i::text, s FROM t")
	for id := range 2 {
		r.sql(fmt.Sprintf(`INSERT INTO t VALUES (%d, '2026-03-04', '2026-10-25 01:30+00', 0.1::float8 + 0.2, '\x00ff', '1 mon -2 days', 'ü€')`, id))
		r.catchesUp()
	}
}

func TestPostgresValuesThatDoNotFit(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE t (id int PRIMARY KEY, n text); INSERT INTO t VALUES (1, '5'), (2, '0')")
	tables := []string{"t (id int PRIMARY KEY, n int)"}
	r.declare("", tables, "shares", "SELECT id, 100 / n AS share FROM t")
	r.run(0) // fail_view is the default
	r.failsWith(batch.CodeViewFailed, "query", "shares").says("division by zero")
	r.sql("UPDATE t SET n = '4' WHERE id = 2")
	r.run(0)
	r.holds("shares", "1,20", "2,25")
	r.sql("UPDATE t SET n = 'many' WHERE id = 2")
	r.replace("(connector = 'postgres')", "(connector = 'postgres', on_bad_record = 'stop')")
	r.haltsWith(batch.CodeBadRecord).says("column n", "many", "on_bad_record")
	r.replace("'stop'", "'skip'")
	r.run(0)
	r.holds("shares", "1,20")
	r.tells(strings.Join(r.rows("_rejected"), "\n"), "column n")
}

// A row that cannot be read must not keep stopping the pipeline once it is corrected.
func TestPostgresResyncSkipsABadRecord(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE t (id int PRIMARY KEY, n text); INSERT INTO t VALUES (1, 'many')")
	r.declare("SET on_bad_record = 'stop';", []string{"t (id int PRIMARY KEY, n int)"}, "v", "SELECT id, n::int FROM t")
	for range 2 { // in the copy, and in the stream
		advice := r.haltsWith(batch.CodeBadRecord)
		r.sql("UPDATE t SET n = '7'")
		advice.follow("resync")
		r.catchesUp()
		r.sql("UPDATE t SET n = 'many'")
	}
}

func TestPostgresInYAML(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, `CREATE SCHEMA "My.Shop"; CREATE TABLE "My.Shop"."Order" (id int PRIMARY KEY, paid bool, total numeric, doc jsonb, at timestamptz);
		INSERT INTO "My.Shop"."Order" VALUES (1, true, 2.50, '{"tag": "a"}', '2026-01-02 03:04:05+01'), (2, false, 1, 'null', NULL)`)
	r.file = filepath.Join(r.dir, "pipeline.yaml")
	r.rewrite(nil, `pipeline: shop
connections: {postgres: {url: "`+r.url+`"}}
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
	r.run(0)
	r.holds("paid", "2.5,2026-01-02T02:04:05Z")
	r.sql(`UPDATE "My.Shop"."Order" SET paid = NOT paid`)
	r.run(0)
	r.holds("paid", "1,")
	r.tells(r.does("query", "orders", "1", "--format", "json"), `"tag"`)
	r.does("resync", "orders")
	r.tells(r.run(0), "a table is copied")
}

func TestPostgresInGo(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, `CREATE TABLE orders (id bigint PRIMARY KEY, customer text, amount numeric, placed_at timestamptz, extra jsonb, other int);
		INSERT INTO orders VALUES (1, 'ann', 2.5, '2026-01-02 03:04:05+00', '{"a": 1}'), (2, NULL, 4, NULL, '{}')`)
	type order struct {
		ID       int64
		Customer *string
		Amount   decimal.Decimal
		PlacedAt time.Time
		Extra    map[string]int
	}
	p := engine.New("shop")
	orders := engine.Replicate[int64, order](p, "orders", postgres.Database{URL: r.url}.Table("orders"), "id")
	rows := engine.GroupRows(engine.FromTable(orders), func(o order) bool { return o.Customer != nil }, "known")
	engine.AggregateRows(rows, "counts", engine.Count[order]("n"))
	r.job = goJob(t, p)
	r.run(0)
	r.holds("counts", "false,1", "true,1")
	r.sql("UPDATE orders SET customer = 'bob', id = 3 WHERE id = 2")
	r.run(0)
	r.holds("counts", "true,2")
	r.tells(strings.Join(r.rows("orders", "1"), "\n"), "ann,2.5,2026-01-02T03:04:05Z", `""a""`)

	target := admin.Target{Pipeline: p, DataDir: r.data}
	if err := admin.Detach(t.Context(), target); err != nil {
		t.Fatal(err)
	}
	r.sql("DELETE FROM orders WHERE id = 1")
	r.run(0)
	r.holds("counts", "true,1")
	if err := admin.Resync(t.Context(), target, "absent"); err == nil || !strings.Contains(err.Error(), "it reads orders") {
		t.Errorf("resync of an unknown table: %v", err)
	}
}

// One pipeline can read two databases, and join them.
func TestPostgresTwoDatabases(t *testing.T) {
	t.Parallel()
	r, crm := newReplicated(t, createShop), newReplicated(t, "CREATE TABLE people (name text PRIMARY KEY); INSERT INTO people VALUES ('c1')")
	r.declare(fmt.Sprintf("CREATE TABLE people (name text PRIMARY KEY) WITH (connector = 'postgres', url = '%s', connection = 'crm');", crm.url),
		[]string{ordersTable}, "known", "SELECT count(*) AS n FROM orders JOIN people ON name = customer")
	r.run(0)
	r.holds("known", "10")
	crm.sql("INSERT INTO people VALUES ('c2')")
	r.sql("DELETE FROM orders WHERE id = 1")
	r.run(0)
	r.holds("known", "19")
}

// The input is trimmed with the ledger, and a replay then begins at a base.
func TestPostgresInputIsTrimmedWithTheLedger(t *testing.T) {
	t.Parallel()
	r := loadedShop(t, "SET ledger.retention.batches = 2;")
	for i := range 5 {
		r.sql(fmt.Sprintf("UPDATE orders SET amount = %d", i))
		r.catchesUp()
	}
	if first := r.ledger()[0].Txid; first == 1 {
		t.Error("the ledger was not trimmed")
	}
	r.dropSlots()
	r.tells(r.does("replay", "--verify"), "final state equal")
}

// A standby continues from the journal, with the slot of the leader, and the input that it has kept.
func TestPostgresWithAJournal(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.declareShop(fmt.Sprintf("SET ledger.postgres.url = '%s';", r.url))
	r.catchesUp()
	slot := r.slot()
	r.sql("UPDATE orders SET amount = 0 WHERE id < 9")
	r.job = r.elsewhere()
	if log := r.catchesUp(); strings.Contains(log, "is copied") || r.slot() != slot {
		t.Errorf("another machine has not continued with slot %s:\n%s", slot, log)
	}
	r.dropSlots()
	r.tells(r.elsewhere().does("replay", "--verify"), "final state equal")
}
