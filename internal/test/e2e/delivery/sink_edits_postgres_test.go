//go:build realsql

package delivery_test

import (
	"regexp"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func (d refusingDB) setting() string { return "SET connections.postgres.url = '" + d.url + "';" }

func TestEditsOfASinkInPostgres(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE SCHEMA one")
	j := e2e.SalesJob(t, db.setting(), `CREATE TABLE totals WITH (connector = 'postgres', table = 'one.totals', create_table = true) AS
		SELECT shop, sum(units) AS units FROM sales GROUP BY shop;`)
	stop := j.Start()
	j.AwaitNext(3)

	j.Replace("sum(units)", "avg(units)")
	refusal := j.ExitsWith(2, "reload")
	j.Tells(refusal, "column units of table one.totals is bigint")
	j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.AwaitNext(4)
	db.expect("SELECT shop || units FROM one.totals ORDER BY 1", "north7", "south5")
	db.exec(regexp.MustCompile(`ALTER TABLE [^;]*`).FindString(refusal))
	j.Succeeds("reload")
	stop()
	j.Run(0)
	db.expect("SELECT shop || units::float FROM one.totals ORDER BY 1", "north3.5", "south2.5")

	j.Replace("one.totals", "two.totals")
	j.Succeeds("migrate")
	j.Must(0, "savepoint", "create", "--name", "moved")
	j.Must(0, "savepoint", "restore", "moved", "--replace")
	j.Run(0)
	db.expect("SELECT shop || units::float FROM two.totals ORDER BY 1", "north3.5", "south2.5")
	j.Succeeds("replay", "--verify", "--min-batches", "1")

	db.exec("DROP SCHEMA two CASCADE") // only the first output may find no progress
	j.Refused(4, "its target has no record of that")
}

const addedShops = `CREATE TABLE known (shop text PRIMARY KEY) WITH (connector = 'file', paths = 'sales*.csv', format = 'csv');
	CREATE MATERIALIZED VIEW names AS SELECT shop FROM known;`

func TestASinkIsRehearsedBesideANewTable(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY, units int CONSTRAINT few CHECK (units < 5))")
	j := e2e.SalesJob(t, db.setting(), "CREATE MATERIALIZED VIEW v AS SELECT id, units FROM sales;")
	stop := j.Start()
	j.AwaitNext(3)
	j.Add(addedShops + sinkInto("orders", "orders", "SELECT id, units FROM sales"))
	j.Tells(j.ExitsWith(2, "reload"), "sink orders would fail", "few")
	stop()
	j.Tells(j.ExitsWith(2, "migrate"), "sink orders would fail", "few")
}

func TestARehearsalDoesNotMissTheParentsFromANewTable(t *testing.T) {
	t.Parallel()
	db := newRefusingDB(t, `CREATE TABLE shops (shop text PRIMARY KEY);
		CREATE TABLE orders (id int PRIMARY KEY, shop text REFERENCES shops)`)
	j := e2e.SalesJob(t, db.setting(), "CREATE MATERIALIZED VIEW v AS SELECT id, shop FROM sales;")
	j.Run(0)
	j.Add("SET batch.max_records = 1;") // the children are held until their parents are complete
	j.Add(addedShops + sinkInto("shops", "shops", "SELECT shop FROM names") + sinkInto("orders", "orders", "SELECT id, shop FROM v"))
	j.Succeeds("migrate")
	j.Run(0)
	db.expect("SELECT count(*)::text FROM orders", "3")
}

func TestAnEditResendsAllSinksOfATable(t *testing.T) {
	t.Parallel()
	for name, migrate := range map[string][]string{"automatic": {"migrate"}, "by name": {"migrate", "--rebuild", "small"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE orders (id int PRIMARY KEY, units int, note text)")
			j := e2e.SalesJob(t, db.setting(), sinkInto("small", "orders", "SELECT id, units FROM sales WHERE units < 5"),
				sinkInto("large", "public.orders", "SELECT id, units FROM sales WHERE units >= 5"))
			j.Run(0)
			db.exec("UPDATE orders SET note = 'kept'")
			j.Replace("units >= 5", "units >= 3")
			j.Succeeds("migrate")
			j.Run(0)
			j.Replace("units < 5", "units < 1")
			j.Succeeds(migrate...)
			j.Run(0)
			db.expect("SELECT orders::text FROM orders ORDER BY 1", "(2,5,kept)", "(3,4,kept)")
			j.Succeeds("replay", "--verify", "--min-batches", "1")
		})
	}
}

func TestAStandbyRefusesAnAddressThatLacksTheOutput(t *testing.T) {
	t.Parallel()
	const table = "CREATE TABLE ids (id int PRIMARY KEY)"
	db, other := newRefusingDB(t, table), newRefusingDB(t, table)
	j, _ := e2e.KafkaShop(t)
	j.Add(db.setting() + sinkInto("ids", "ids", "SELECT id FROM orders"))
	j.Start()
	j.AwaitNext(2)
	j.Replace(db.setting(), other.setting())
	standby := j.Replica()
	standby.Tells(standby.ExitsWith(4, standby.RunArgs("--standby")...), "sink ids would fail", "check its address")
}

func TestAClusterOutlivesRefusedRowsOfAnAddedTopic(t *testing.T) {
	t.Parallel()
	for _, by := range []string{"master", "slots"} {
		t.Run(by, func(t *testing.T) {
			t.Parallel()
			db := newRefusingDB(t, "CREATE TABLE t (id int PRIMARY KEY CONSTRAINT lucky CHECK (id <> 13))")
			j, b := e2e.KafkaShop(t)
			j.Add("SET cluster.slots = 2; SET batch.max_records = 2;" + db.setting())
			j.Run(0)
			b.Topic("extra", 1)
			b.Produce("extra", `{"id":13}`, `{"id":1}`, `{"id":2}`)
			j.Add(`CREATE TABLE extra (id int PRIMARY KEY) WITH (connector = 'kafka', topics = 'extra', format = 'json');
				CREATE TABLE s WITH (connector = 'postgres', table = 't', delivered_by = '` + by + `') AS TABLE extra;`)
			stop := j.Start()
			j.AwaitWarning("lucky")
			b.Produce("t", `{"id":3}`)
			j.AwaitNext(6)
			db.expect("SELECT id::text FROM t")
			db.exec("ALTER TABLE t DROP CONSTRAINT lucky")
			j.Await("the correction", func(st *server.Status) bool { return st.Sinks[0].Records == 3 })
			stop()
			db.expect("SELECT sum(id)::text FROM t", "16")
		})
	}
}
