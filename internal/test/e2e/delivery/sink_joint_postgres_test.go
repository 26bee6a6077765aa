//go:build realsql

package delivery_test

import (
	"fmt"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

func sinkInto(name, table, query string) string {
	return fmt.Sprintf("CREATE TABLE %s WITH (connector = 'postgres', table = '%s') AS %s;", name, table, query)
}

func TestSinksFillDifferentColumnsOfARow(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE shops (shop text PRIMARY KEY, orders bigint, most int)")
	j := e2e.SalesJob(t, db.setting(),
		sinkInto("counts", "shops", "SELECT shop, count(*) AS orders FROM sales GROUP BY shop"),
		sinkInto("peaks", "shops", "SELECT shop, max(units) AS most FROM sales GROUP BY shop"))
	j.Lacks(j.Run(0), "two sinks write one table")
	db.expect("SELECT shops::text FROM shops ORDER BY 1", "(north,2,5)", "(south,1,4)")
}

func TestARowMovesBetweenSinks(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY, shop text, note text)")
	j := e2e.SalesJob(t, db.setting(),
		sinkInto("north", "orders", "SELECT id, shop FROM sales WHERE shop = 'north'"),
		sinkInto("south", "orders", "SELECT id, shop FROM sales WHERE shop = 'south'"))
	j.Run(0)
	db.exec("UPDATE orders SET note = 'kept'")
	j.Sells("2", "1,south,tea,2,2026-03-02T09:00:00Z", "2,west,jam,5,2026-03-02T15:00:00Z", "3,north,tea,4,2026-03-03T11:00:00Z")
	j.Run(0)
	db.expect("SELECT orders::text FROM orders ORDER BY 1", "(1,south,kept)", "(3,north,kept)")
}

// One batch removes a parent, adds another, and moves a child between them. The child's sink sorts first.
func TestSinksKeepAForeignKey(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ ofParent, ofKey string }{
		"immediate":             {},
		"deferred":              {ofKey: "INITIALLY DEFERRED"},
		"cascade":               {ofKey: "ON DELETE CASCADE"},
		"a reused unique value": {ofParent: "UNIQUE", ofKey: "INITIALLY DEFERRED"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE shops (shop text PRIMARY KEY, orders bigint "+c.ofParent+");"+
				"CREATE TABLE orders (id int PRIMARY KEY, shop text REFERENCES shops "+c.ofKey+", note text)")
			j := e2e.SalesJob(t, db.setting(), sinkInto("orders", "orders", "SELECT id, shop FROM sales"),
				sinkInto("shops", "shops", "SELECT shop, count(*) AS orders FROM sales GROUP BY shop"))
			j.Run(0)
			db.exec("UPDATE orders SET note = 'kept'")
			j.Sells("2", "3,west,tea,4,2026-03-03T11:00:00Z")
			j.Run(0)
			db.expect("SELECT shops::text FROM shops ORDER BY 1", "(north,2)", "(west,1)")
			db.expect("SELECT orders::text FROM orders ORDER BY 1", "(1,north,kept)", "(2,north,kept)", "(3,west,kept)")
		})
	}
}

func TestOnlyAnOrphanIsRefusedBetweenSinks(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, `CREATE TABLE shops (shop text PRIMARY KEY);
		CREATE TABLE orders (id int PRIMARY KEY, shop text REFERENCES shops INITIALLY DEFERRED)`)
	j := e2e.SalesJob(t, db.setting(), "SET on_bad_record = 'skip';", sinkInto("orders", "orders", "SELECT id, shop FROM sales"),
		sinkInto("shops", "shops", "SELECT DISTINCT shop FROM sales WHERE shop <> 'south'"))
	j.Run(0)
	db.expect("SELECT orders::text FROM orders ORDER BY 1", "(1,north)", "(2,north)")
	j.Succeeds("replay", "--verify", "--min-batches", "1")
}

func TestOverlappingSinksOfAClusterKeepARow(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE t (id int PRIMARY KEY, kind text)")
	j, b := e2e.KafkaShop(t)
	j.Add("SET cluster.slots = 2;" + db.setting() +
		sinkInto("every", "t", "SELECT id, 'any' AS kind FROM orders WHERE amount < 1000") +
		sinkInto("small", "public.t", "SELECT id, 'small' AS kind FROM orders WHERE amount < 100"))
	j.Run(0)
	b.Produce("t", `{"id":1,"shop":"a","amount":500}`, `{"id":2,"shop":"a","amount":5000}`)
	j.Run(0)
	db.expect("SELECT t::text FROM t", "(1,any)")

	j.Replace("table = 'public.t'", "table = 'public.t', delivered_by = 'slots'")
	for _, amount := range []int{5, 500} {
		b.Produce("t", fmt.Sprintf(`{"id":1,"shop":"a","amount":%d}`, amount))
		j.Tells(j.Run(0), "the master delivers all output")
	}
	db.expect("SELECT t::text FROM t", "(1,any)")
}

// Each sink deletes a row that the other keeps, and then one that moves to the other.
func TestSinksWithOtherKeysOrURLsShareRows(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ column, key, parameter string }{
		"numeric":         {"numeric", "numeric(9,2)", ""},
		"text":            {"text", "text", ""},
		"another URL":     {"int", "int", "&connect_timeout=50"},
		"another session": {"int", "int", "&work_mem=5MB"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE t (id "+c.column+" PRIMARY KEY, note text)")
			j := e2e.SalesJob(t, db.setting(), sinkInto("a", "t", "SELECT id FROM sales WHERE shop = 'north'"),
				sinkInto("b", "public.t", "SELECT DISTINCT id::"+c.key+" FROM sales WHERE units > 1"))
			j.Lacks(j.Run(0), "two sinks write one table")
			db.exec("UPDATE t SET note = 'kept'")
			j.Replace("'public.t'", "'public.t', url = '"+db.url+c.parameter+"'")
			j.Sells("2", "1,west,tea,2,2026-03-02T09:00:00Z", "2,north,jam,1,2026-03-02T15:00:00Z", "3,north,tea,1,2026-03-03T11:00:00Z")
			if name == "another session" {
				j.HaltsWith(batch.CodeConfiguration).Says("a row that sink b still has", "the same url")
				j.Replace(c.parameter, "")
			}
			j.Run(0)
			db.expect("SELECT id::int || note FROM t ORDER BY 1", "1kept", "2kept", "3kept")
		})
	}
}

func TestASharedRowThatTheTableRefuses(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE t (id int PRIMARY KEY, units int, item text)")
	j := e2e.SalesJob(t, db.setting(), "SET on_bad_record = 'skip';", sinkInto("a", "t", "SELECT id, units FROM sales WHERE units > 0"),
		sinkInto("b", "t", "SELECT id, item FROM sales"))
	db.exec("ALTER TABLE t ADD CHECK (item <> 'jam')")
	j.Run(0)
	j.Sells("2", "1,north,tea,0,2026-03-02T09:00:00Z", "2,north,jam,0,2026-03-02T15:00:00Z")
	j.Tells(j.Run(0), "the table refuses this sink's version")
	db.expect("SELECT t::text FROM t ORDER BY 1", "(1,,tea)", "(3,4,tea)")
}

func TestTheDayBeforeTheYear1InArrays(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE t (id int PRIMARY KEY, day date, days date[], times timestamptz[], starts timestamptz[])")
	j := e2e.SalesJob(t, db.setting(), "SET timezone = 'Etc/GMT+5';", sinkInto("t", "t", `SELECT id, at::date AS day,
		ARRAY[at::date, NULL] AS days, ARRAY[at - interval '2 hours'] AS times, ARRAY[at::date] AS starts FROM sales WHERE id > 3`))
	j.Sells("2", "4,north,tea,1,0001-01-01T01:00:00Z")
	j.Run(0)
	db.expect("SELECT concat_ws(' ', day, days, times[1] AT TIME ZONE 'UTC', starts[1] AT TIME ZONE 'UTC') FROM t",
		`0001-12-31 BC {"0001-12-31 BC",NULL} 0001-12-31 23:00:00 BC 0001-12-31 05:00:00 BC`)
}
