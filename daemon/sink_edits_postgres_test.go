//go:build realsql

package daemon_test

import (
	"regexp"
	"testing"

	"github.com/tridentd/tridentd/server"
)

func (d refusingDB) setting() string { return "SET connections.postgres.url = '" + d.url + "';" }

func TestEditsOfASinkInPostgres(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE SCHEMA one")
	j := salesJob(t, db.setting(), `CREATE TABLE totals WITH (connector = 'postgres', table = 'one.totals', create_table = true) AS
		SELECT shop, sum(units) AS units FROM sales GROUP BY shop;`)
	stop := j.start()
	j.awaitNext(3)

	j.replace("sum(units)", "avg(units)")
	refusal := j.exitsWith(2, "reload")
	j.tells(refusal, "column units of table one.totals is bigint")
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.awaitNext(4)
	db.expect("SELECT shop || units FROM one.totals ORDER BY 1", "north7", "south5")
	db.exec(regexp.MustCompile(`ALTER TABLE [^;]*`).FindString(refusal))
	j.succeeds("reload")
	stop()
	j.run(0)
	db.expect("SELECT shop || units::float FROM one.totals ORDER BY 1", "north3.5", "south2.5")

	j.replace("one.totals", "two.totals")
	j.succeeds("migrate")
	j.must(0, "savepoint", "create", "--name", "moved")
	j.must(0, "savepoint", "restore", "moved", "--replace")
	j.run(0)
	db.expect("SELECT shop || units::float FROM two.totals ORDER BY 1", "north3.5", "south2.5")
	j.succeeds("replay", "--verify", "--min-batches", "1")

	db.exec("DROP SCHEMA two CASCADE") // only the first output may find no progress
	j.refused(4, "its target has no record of that")
}

const addedShops = `CREATE TABLE known (shop text PRIMARY KEY) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');
	CREATE MATERIALIZED VIEW names AS SELECT shop FROM known;`

func TestASinkIsRehearsedBesideANewTable(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY, units int CONSTRAINT few CHECK (units < 5))")
	j := salesJob(t, db.setting(), "CREATE MATERIALIZED VIEW v AS SELECT id, units FROM sales;")
	stop := j.start()
	j.awaitNext(3)
	j.add(addedShops + sinkInto("orders", "orders", "SELECT id, units FROM sales"))
	j.tells(j.exitsWith(2, "reload"), "sink orders would fail", "few")
	stop()
	j.tells(j.exitsWith(2, "migrate"), "sink orders would fail", "few")
}

func TestARehearsalDoesNotMissTheParentsFromANewTable(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, `CREATE TABLE shops (shop text PRIMARY KEY);
		CREATE TABLE orders (id int PRIMARY KEY, shop text REFERENCES shops)`)
	j := salesJob(t, db.setting(), "CREATE MATERIALIZED VIEW v AS SELECT id, shop FROM sales;")
	j.run(0)
	j.add("SET batch.max_records = 1;") // the children are held until their parents are complete
	j.add(addedShops + sinkInto("shops", "shops", "SELECT shop FROM names") + sinkInto("orders", "orders", "SELECT id, shop FROM v"))
	j.succeeds("migrate")
	j.run(0)
	db.expect("SELECT count(*)::text FROM orders", "3")
}

func TestAnEditResendsAllSinksOfATable(t *testing.T) {
	t.Parallel()
	for name, migrate := range map[string][]string{"automatic": {"migrate"}, "by name": {"migrate", "--rebuild", "small"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY, units int, note text)")
			j := salesJob(t, db.setting(), sinkInto("small", "orders", "SELECT id, units FROM sales WHERE units < 5"),
				sinkInto("large", "public.orders", "SELECT id, units FROM sales WHERE units >= 5"))
			j.run(0)
			db.exec("UPDATE orders SET note = 'kept'")
			j.replace("units >= 5", "units >= 3")
			j.succeeds("migrate")
			j.run(0)
			j.replace("units < 5", "units < 1")
			j.succeeds(migrate...)
			j.run(0)
			db.expect("SELECT orders::text FROM orders ORDER BY 1", "(2,5,kept)", "(3,4,kept)")
			j.succeeds("replay", "--verify", "--min-batches", "1")
		})
	}
}

func TestAStandbyRefusesAnAddressThatLacksTheOutput(t *testing.T) {
	t.Parallel()
	const table = "CREATE TABLE ids (id int PRIMARY KEY)"
	db, other := newRefusingDB(t, table), newRefusingDB(t, table)
	j, _ := kafkaShop(t)
	j.add(db.setting() + sinkInto("ids", "ids", "SELECT id FROM orders"))
	j.start()
	j.awaitNext(2)
	j.replace(db.setting(), other.setting())
	standby := j.replica()
	standby.tells(standby.exitsWith(4, standby.runArgs("--standby")...), "sink ids would fail", "check its address")
}

func TestAClusterOutlivesRefusedRowsOfAnAddedTopic(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"master", "slots"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE t (id int PRIMARY KEY CONSTRAINT lucky CHECK (id <> 13))")
			j, b := kafkaShop(t)
			j.add("SET cluster.slots = 2; SET batch.max_records = 2;" + db.setting())
			j.run(0)
			b.topic("extra", 1)
			b.produce("extra", `{"id":13}`, `{"id":1}`, `{"id":2}`)
			j.add(`CREATE TABLE extra (id int PRIMARY KEY) WITH (connector = 'kafka', topics = 'extra', format = 'json');
				CREATE TABLE s WITH (connector = 'postgres', table = 't', delivered_by = '` + by + `') AS TABLE extra;`)
			stop := j.start()
			j.awaitWarning("lucky")
			b.produce("t", `{"id":3}`)
			j.awaitNext(6)
			db.expect("SELECT id::text FROM t")
			db.exec("ALTER TABLE t DROP CONSTRAINT lucky")
			j.await("the correction", func(st *server.Status) bool { return st.Sinks[0].Records == 3 })
			stop()
			db.expect("SELECT sum(id)::text FROM t", "16")
		})
	}
}
