//go:build realsql

package pgviews_test

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const (
	itemsOfAnyKind = "items (id int PRIMARY KEY, shop text, n int, price numeric, weight float8, doc jsonb, tags text[], wait interval)"
	insertItems    = `INSERT INTO items SELECT i, (ARRAY['a', '', 'null', NULL])[i %% 4 + 1], nullif(i %% 3, 0), i %% 2 * 1.5,
		(ARRAY['NaN', '0.5', NULL])[i %% 3 + 1]::float8, (ARRAY['null', '{"a": 1}', NULL])[i %% 3 + 1]::jsonb,
		(ARRAY['{}', '{NULL}', '{a,b}', NULL])[i %% 4 + 1]::text[], nullif(i %% 3, 1) * interval '1 day'
		FROM generate_series(%d, %d) i`
)

// addCopiedView adds a view, and a sink that writes it to the table NAME_copy.
func addCopiedView(r *e2e.Replicated, name, options, query string) {
	r.AddView(name, query)
	r.Add(fmt.Sprintf("CREATE TABLE %s_copy WITH (connector = 'postgres', table = '%[1]s_copy', create_table = true%s) "+
		"AS SELECT * FROM %[1]s;", name, options))
}

// awaitCopy waits until such a table has the rows that the database computes for the view, each as often.
func awaitCopy(r *e2e.Replicated, name string) {
	r.T.Helper()
	r.UntilTrue("SELECT to_regclass('" + name + "_copy') IS NOT NULL")
	r.UntilTrue(fmt.Sprintf(`WITH got AS (SELECT to_jsonb(c) - 'tridentd_key' FROM %s_copy c), want AS (SELECT to_jsonb(q) FROM (%s) q)
		SELECT NOT EXISTS ((TABLE got EXCEPT ALL TABLE want) UNION ALL (TABLE want EXCEPT ALL TABLE got))`, name, r.Views[name]))
}

func TestPostgresTakesAnyViewAsASink(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+itemsOfAnyKind+";"+fmt.Sprintf(insertItems, 1, 60))
	r.Declare("", []string{itemsOfAnyKind})
	addCopiedView(r, "repeated", "", "SELECT shop, n FROM items WHERE id > 0")
	addCopiedView(r, "typed", "", "SELECT price, weight, doc, doc::json AS plain, tags, wait, shop::bytea AS raw FROM items")
	addCopiedView(r, "grouped", "", "SELECT shop, sum(n) AS total FROM items GROUP BY shop")
	addCopiedView(r, "by_doc", "", "SELECT doc, tags, count(*) FROM items GROUP BY 1, 2")
	addCopiedView(r, "rolled", "", "SELECT shop, n, count(*) FROM items GROUP BY ROLLUP (shop, n)")
	addCopiedView(r, "single", "", "SELECT count(*), max(n) FROM items")
	addCopiedView(r, "united", "", "SELECT id FROM items UNION ALL SELECT n FROM items ORDER BY 1")
	addCopiedView(r, "joined", "", "SELECT a.id, b.id AS other FROM items a FULL JOIN items b ON a.n = b.id")
	addCopiedView(r, "pinned", ", key = 'tridentd_key'", "SELECT id AS v FROM items")
	write := func(transactions ...string) {
		t.Helper()
		r.SQL(transactions...)
		for name := range r.Views {
			awaitCopy(r, name)
		}
	}
	p := r.Holding()
	write()

	// A change leaves the other copies of a row alone, and updates a row whose key is null in place.
	r.SQL("CREATE TABLE earlier AS SELECT tridentd_key, xmin::text AS version FROM repeated_copy")
	const keyOfNull = "SELECT tridentd_key FROM grouped_copy WHERE shop IS NULL"
	key := r.SQL(keyOfNull)
	write("DELETE FROM items WHERE id = 7")
	if kept := r.SQL("SELECT count(*) FROM earlier JOIN repeated_copy c USING (tridentd_key) WHERE c.xmin::text = version"); kept != "59" {
		t.Errorf("one deletion has left %s of 60 rows untouched", kept)
	}
	if now := r.SQL(keyOfNull); now != key {
		t.Errorf("the key of a group has changed from %s to %s", key, now)
	}
	r.Tells(r.SQL("SELECT indexdef FROM pg_indexes WHERE tablename = 'repeated_copy'"), "UNIQUE", "(tridentd_key)")

	r.SQL(fmt.Sprintf(insertItems, 61, 90), "UPDATE items SET shop = NULL, doc = NULL WHERE id % 5 = 0")
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	p = r.Holding()
	write("DELETE FROM items WHERE id % 7 = 1")

	for name, query := range map[string]string{
		"repeated": "SELECT shop, n, price FROM items WHERE id > 20",
		"pinned":   "SELECT n AS v FROM items",
	} {
		r.Replace(r.Views[name], query)
		r.Views[name] = query
	}
	addCopiedView(r, "later", "", "SELECT tags FROM items")
	p.AwaitReady()
	r.Succeeds("reload")
	write("UPDATE items SET n = n + 1 WHERE id % 2 = 0")
	write("DELETE FROM items")
}

func TestPostgresHoldsASinkWhoseKeyIsNotUnique(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop)
	r.DeclareShop("")
	addCopiedView(r, "amounts", ", key = 'amount'", "SELECT amount, customer FROM orders")
	addCopiedView(r, "customers", "", "SELECT customer FROM orders")
	p := r.Holding()
	awaitCopy(r, "amounts")
	r.SQL("UPDATE orders SET amount = 31 - amount") // rows exchange their keys
	awaitCopy(r, "amounts")

	const content = "SELECT array_agg(c ORDER BY amount) FROM amounts_copy c"
	before := r.SQL(content)
	r.SQL("INSERT INTO orders VALUES (31, 'twice', 17), (32, 'once', 32)")
	r.AwaitStatus("the key (amount) is not unique")
	r.Tells(r.Succeeds("status"), "amount = 17")
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	r.Holding()
	r.SQL("UPDATE orders SET amount = NULL, customer = 'none' WHERE id = 31")
	r.AwaitStatus("the key (amount) is null")
	awaitCopy(r, "customers")
	if now := r.SQL(content); now != before {
		t.Errorf("the table of a held sink has changed from %s to %s", before, now)
	}
	r.SQL("UPDATE orders SET amount = 31 WHERE id = 31")
	awaitCopy(r, "amounts")
}

func TestPostgresLooksUpTheRowsOfAForeignTable(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+e2e.OrdersTable+`; INSERT INTO orders SELECT i, 'c' || i, i FROM generate_series(1, 20000) i;
		CREATE TABLE few AS SELECT * FROM orders WHERE id IN (5, 77, 300, 9000); ANALYZE`)
	r.Declare("", []string{e2e.OrdersTable}, "listed", "SELECT * FROM orders")
	r.Add("CREATE INDEX ON listed (customer);")
	r.CatchesUp()
	r.Start(e2e.AnyPostgresPort, "--allow-local-users") // the database may run as another user
	ours := r.Job.Session()
	r.Lacks(rowsOrCode(t, ours, "EXPLAIN (COSTS OFF) TABLE listed"), "cost=")
	host, port, _ := strings.Cut(ours.PgConn().Conn().RemoteAddr().String(), ":")
	r.SQL(fmt.Sprintf(`CREATE EXTENSION postgres_fdw; CREATE SCHEMA live;
		CREATE SERVER pipeline FOREIGN DATA WRAPPER postgres_fdw
			OPTIONS (host '%s', port '%s', use_remote_estimate 'true', fdw_tuple_cost '0.01');
		CREATE USER MAPPING FOR CURRENT_USER SERVER pipeline;
		IMPORT FOREIGN SCHEMA public LIMIT TO (listed) FROM SERVER pipeline INTO live`, host, port))
	for from, looksUp := range map[string]bool{
		"few JOIN live.listed l USING (id)":            true,
		"few LEFT JOIN live.listed l USING (customer)": true,
		"few JOIN live.listed l USING (amount)":        false, // each lookup would scan
		"orders JOIN live.listed l USING (id)":         false,
		"live.listed a JOIN live.listed l USING (id) WHERE a.amount < 9 GROUP BY l.customer ORDER BY 1 LIMIT 1": false,
	} {
		query := "SELECT sum(l.amount) FROM " + from
		if plan := r.SQL("EXPLAIN (VERBOSE, FORMAT JSON) " + query); strings.Contains(plan, "$1") != looksUp {
			t.Errorf("%s: want lookups: %t, got %s", query, looksUp, plan)
		}
		if got, want := r.SQL(query), r.SQL(strings.ReplaceAll(query, "live.listed", "orders")); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestPostgresSinkContinuesWhenItsViewGainsAKey(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports+"CREATE VIEW reports.s AS SELECT amount FROM orders"), checkSoon+
		"CREATE TABLE copied WITH (connector = 'postgres', table = 'copied', create_table = true) AS TABLE reports.s;")
	f.serve()
	f.UntilTrue("SELECT to_regclass('copied') IS NOT NULL")
	f.UntilTrue("SELECT count(*) = 30 FROM copied")
	f.deploys("CREATE OR REPLACE VIEW reports.s AS SELECT amount, id FROM orders WHERE id <= 20", "reports.s")
	f.UntilTrue("SELECT count(*) = 20 AND sum(amount) = 210 FROM copied")
	f.ReplaceInFile("create_table = true", "create_table = true, key = 'tridentd_key'")
	f.Does("reload")
	f.SQL("DELETE FROM orders WHERE id > 10")
	f.UntilTrue("SELECT count(tridentd_key) = 10 AND sum(id) = 55 FROM copied")
}
