//go:build realsql

package daemon_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

const (
	itemsOfAnyKind = "items (id int PRIMARY KEY, shop text, n int, price numeric, weight float8, doc jsonb, tags text[], wait interval)"
	insertItems    = `INSERT INTO items SELECT i, (ARRAY['a', '', 'null', NULL])[i %% 4 + 1], nullif(i %% 3, 0), i %% 2 * 1.5,
		(ARRAY['NaN', '0.5', NULL])[i %% 3 + 1]::float8, (ARRAY['null', '{"a": 1}', NULL])[i %% 3 + 1]::jsonb,
		(ARRAY['{}', '{NULL}', '{a,b}', NULL])[i %% 4 + 1]::text[], nullif(i %% 3, 1) * interval '1 day'
		FROM generate_series(%d, %d) i`
)

// addCopiedView adds a view, and a sink that writes it to the table NAME_copy.
func (r *replicated) addCopiedView(name, options, query string) {
	r.addView(name, query)
	r.add(fmt.Sprintf("CREATE TABLE %s_copy WITH (connector = 'postgres', table = '%[1]s_copy', create_table = true%s) "+
		"AS SELECT * FROM %[1]s;", name, options))
}

// awaitCopy waits until such a table has the rows that the database computes for the view, each as often.
func (r *replicated) awaitCopy(name string) {
	r.t.Helper()
	r.untilTrue("SELECT to_regclass('" + name + "_copy') IS NOT NULL")
	r.untilTrue(fmt.Sprintf(`WITH got AS (SELECT to_jsonb(c) - 'tridentd_key' FROM %s_copy c), want AS (SELECT to_jsonb(q) FROM (%s) q)
		SELECT NOT EXISTS ((TABLE got EXCEPT ALL TABLE want) UNION ALL (TABLE want EXCEPT ALL TABLE got))`, name, r.views[name]))
}

func TestPostgresTakesAnyViewAsASink(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE "+itemsOfAnyKind+";"+fmt.Sprintf(insertItems, 1, 60))
	r.declare("", []string{itemsOfAnyKind})
	r.addCopiedView("repeated", "", "SELECT shop, n FROM items WHERE id > 0")
	r.addCopiedView("typed", "", "SELECT price, weight, doc, doc::json AS plain, tags, wait, shop::bytea AS raw FROM items")
	r.addCopiedView("grouped", "", "SELECT shop, sum(n) AS total FROM items GROUP BY shop")
	r.addCopiedView("by_doc", "", "SELECT doc, tags, count(*) FROM items GROUP BY 1, 2")
	r.addCopiedView("rolled", "", "SELECT shop, n, count(*) FROM items GROUP BY ROLLUP (shop, n)")
	r.addCopiedView("single", "", "SELECT count(*), max(n) FROM items")
	r.addCopiedView("united", "", "SELECT id FROM items UNION ALL SELECT n FROM items ORDER BY 1")
	r.addCopiedView("joined", "", "SELECT a.id, b.id AS other FROM items a FULL JOIN items b ON a.n = b.id")
	r.addCopiedView("pinned", ", key = 'tridentd_key'", "SELECT id AS v FROM items")
	write := func(transactions ...string) {
		t.Helper()
		r.sql(transactions...)
		for name := range r.views {
			r.awaitCopy(name)
		}
	}
	p := r.holding()
	write()

	// A change leaves the other copies of a row alone, and updates a row whose key is null in place.
	r.sql("CREATE TABLE earlier AS SELECT tridentd_key, xmin::text AS version FROM repeated_copy")
	const keyOfNull = "SELECT tridentd_key FROM grouped_copy WHERE shop IS NULL"
	key := r.sql(keyOfNull)
	write("DELETE FROM items WHERE id = 7")
	if kept := r.sql("SELECT count(*) FROM earlier JOIN repeated_copy c USING (tridentd_key) WHERE c.xmin::text = version"); kept != "59" {
		t.Errorf("one deletion has left %s of 60 rows untouched", kept)
	}
	if now := r.sql(keyOfNull); now != key {
		t.Errorf("the key of a group has changed from %s to %s", key, now)
	}
	r.tells(r.sql("SELECT indexdef FROM pg_indexes WHERE tablename = 'repeated_copy'"), "UNIQUE", "(tridentd_key)")

	r.sql(fmt.Sprintf(insertItems, 61, 90), "UPDATE items SET shop = NULL, doc = NULL WHERE id % 5 = 0")
	p.signal(os.Kill)
	p.exit(patience)
	p = r.holding()
	write("DELETE FROM items WHERE id % 7 = 1")

	for name, query := range map[string]string{
		"repeated": "SELECT shop, n, price FROM items WHERE id > 20",
		"pinned":   "SELECT n AS v FROM items",
	} {
		r.replace(r.views[name], query)
		r.views[name] = query
	}
	r.addCopiedView("later", "", "SELECT tags FROM items")
	p.awaitReady()
	r.succeeds("reload")
	write("UPDATE items SET n = n + 1 WHERE id % 2 = 0")
	write("DELETE FROM items")
}

func TestPostgresHoldsASinkWhoseKeyIsNotUnique(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, createShop)
	r.declareShop("")
	r.addCopiedView("amounts", ", key = 'amount'", "SELECT amount, customer FROM orders")
	r.addCopiedView("customers", "", "SELECT customer FROM orders")
	p := r.holding()
	r.awaitCopy("amounts")
	r.sql("UPDATE orders SET amount = 31 - amount") // rows exchange their keys
	r.awaitCopy("amounts")

	const content = "SELECT array_agg(c ORDER BY amount) FROM amounts_copy c"
	before := r.sql(content)
	r.sql("INSERT INTO orders VALUES (31, 'twice', 17), (32, 'once', 32)")
	r.awaitStatus("the key (amount) is not unique")
	r.tells(r.succeeds("status"), "amount = 17")
	p.signal(os.Kill)
	p.exit(patience)
	r.holding()
	r.sql("UPDATE orders SET amount = NULL, customer = 'none' WHERE id = 31")
	r.awaitStatus("the key (amount) is null")
	r.awaitCopy("customers")
	if now := r.sql(content); now != before {
		t.Errorf("the table of a held sink has changed from %s to %s", before, now)
	}
	r.sql("UPDATE orders SET amount = 31 WHERE id = 31")
	r.awaitCopy("amounts")
}

func TestPostgresLooksUpTheRowsOfAForeignTable(t *testing.T) {
	t.Parallel()
	r := newReplicated(t, "CREATE TABLE "+ordersTable+`; INSERT INTO orders SELECT i, 'c' || i, i FROM generate_series(1, 20000) i;
		CREATE TABLE few AS SELECT * FROM orders WHERE id IN (5, 77, 300, 9000); ANALYZE`)
	r.declare("", []string{ordersTable}, "listed", "SELECT * FROM orders")
	r.add("CREATE INDEX ON listed (customer);")
	r.catchesUp()
	r.start(anyPostgresPort)
	ours := r.job.session()
	r.lacks(rowsOrCode(t, ours, "EXPLAIN (COSTS OFF) TABLE listed"), "cost=")
	host, port, _ := strings.Cut(ours.PgConn().Conn().RemoteAddr().String(), ":")
	r.sql(fmt.Sprintf(`CREATE EXTENSION postgres_fdw; CREATE SCHEMA live;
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
		if plan := r.sql("EXPLAIN (VERBOSE, FORMAT JSON) " + query); strings.Contains(plan, "$1") != looksUp {
			t.Errorf("%s: want lookups: %t, got %s", query, looksUp, plan)
		}
		if got, want := r.sql(query), r.sql(strings.ReplaceAll(query, "live.listed", "orders")); got != want {
			t.Errorf("%s: got %s, want %s", query, got, want)
		}
	}
}

func TestPostgresSinkContinuesWhenItsViewGainsAKey(t *testing.T) {
	t.Parallel()
	f := followReports(newReplicated(t, createReports+"CREATE VIEW reports.s AS SELECT amount FROM orders"), checkSoon+
		"CREATE TABLE copied WITH (connector = 'postgres', table = 'copied', create_table = true) AS TABLE reports.s;")
	f.serve()
	f.untilTrue("SELECT to_regclass('copied') IS NOT NULL")
	f.untilTrue("SELECT count(*) = 30 FROM copied")
	f.deploys("CREATE OR REPLACE VIEW reports.s AS SELECT amount, id FROM orders WHERE id <= 20", "reports.s")
	f.untilTrue("SELECT count(*) = 20 AND sum(amount) = 210 FROM copied")
	f.replaceInFile("create_table = true", "create_table = true, key = 'tridentd_key'")
	f.does("reload")
	f.sql("DELETE FROM orders WHERE id > 10")
	f.untilTrue("SELECT count(tridentd_key) = 10 AND sum(id) = 55 FROM copied")
}
