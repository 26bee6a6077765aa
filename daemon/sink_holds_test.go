package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/server"
)

// The payments take several batches, and the run stops in the middle of them.
func TestASinkWaitsForTheEndOfAnAddedFile(t *testing.T) {
	t.Parallel()
	j := salesJob(t, "SET batch.max_records = 3; CREATE MATERIALIZED VIEW v AS SELECT id FROM sales;")
	j.run(0)
	j.put("paid.csv", lines("id", "11", "12", "13", "14", "15", "16", "bad", "17", "18", "1", "2"))
	const unpaid = " AS SELECT id FROM sales WHERE NOT EXISTS (SELECT FROM paid WHERE paid.id = sales.id);"
	j.add(`CREATE TABLE paid (id int PRIMARY KEY) WITH (connector = 'file', paths = 'paid.csv', format = 'csv');
		CREATE TABLE due WITH (connector = 'sqlite', path = 'out.db', table = 'due', create_table = true)` + unpaid + `
		CREATE TABLE log WITH (connector = 'sqlite', path = 'out.db', table = 'log', create_table = true, changes.op = 'op')` +
		unpaid + sqliteSink("other", "other", "SELECT id FROM sales"))
	j.succeeds("migrate")
	j.run(4)
	j.outDBHas("SELECT id FROM due UNION ALL SELECT id FROM log")
	j.outDBHas("SELECT id FROM other ORDER BY 1", "1", "2", "3")

	j.outDBHas("CREATE TRIGGER once BEFORE DELETE ON due BEGIN INSERT INTO log VALUES ('undone', OLD.id); END")
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.add("SET on_bad_record = 'skip';")
	j.run(0)
	j.outDBHas("SELECT id FROM due ORDER BY 1", "3", "4")
	j.outDBHas("SELECT op || id FROM log ORDER BY 1", "insert3", "insert4")
	j.succeeds("replay", "--verify", "--min-batches", "2")
}

func TestASinkWaitsForTheEndOfAnAddedTopic(t *testing.T) {
	t.Parallel()
	for name, setting := range map[string]string{"one process": "", "cluster": "SET cluster.slots = 2;"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, b := kafkaShop(t)
			b.topic("paid", 1)
			b.topic("due", 1)
			j.add(setting + "SET batch.max_records = 2;")
			j.add("CREATE TABLE due WITH (connector = 'kafka', topic = 'due') AS SELECT id FROM orders WHERE id = 1;")
			j.run(0)
			for _, id := range []int{11, 12, 13, 14, 2} {
				b.produce("paid", fmt.Sprintf(`{"id":%d}`, id))
			}
			j.replace("CREATE TABLE due", `CREATE TABLE paid (id int PRIMARY KEY)
				WITH (connector = 'kafka', topics = 'paid', format = 'json'); CREATE TABLE due`)
			j.replace("id = 1", "NOT EXISTS (SELECT FROM paid WHERE paid.id = orders.id)")
			j.run(0)
			if got := b.committedValues("due"); !slices.Equal(got, []string{`{"id":1}`, `{"id":1}`}) {
				t.Errorf("the topic holds %q", got)
			}
		})
	}
}

func TestARefusedRowOfAnAddedTableHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	j := salesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
	j.outDBHas("CREATE TABLE stock (id integer PRIMARY KEY, units integer CONSTRAINT positive CHECK (units > 0))")
	stop := j.start()
	j.awaitNext(3)
	j.put("stock1.csv", lines("id,units", "1,5", "2,0"))
	j.add(`CREATE TABLE stock (id int PRIMARY KEY, units int) WITH (connector = 'file', paths = 'stock*.csv', format = 'csv');` +
		sqliteSink("copied", "stock", "SELECT id, units FROM stock"))
	j.succeeds("reload")
	j.awaitNext(5)
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.awaitNext(6)
	j.tells(j.succeeds("status"), "sink copied is held")
	_, log := stop()
	j.tells(log, "the sink is held", "positive")
	j.outDBHas("SELECT count(*) FROM other UNION ALL SELECT count(*) FROM stock", "4", "0")

	before := j.committedTxid()
	stop = j.start()
	j.await("another attempt", func(st *server.Status) bool { return int64(st.Committed) > before })
	j.put("stock2.csv", lines("id,units", "2,7"))
	j.await("the correction", func(st *server.Status) bool { return st.Sinks[0].Records == 2 })
	stop()
	j.outDBHas("SELECT units FROM stock ORDER BY id", "5", "7")
	j.succeeds("replay", "--verify", "--min-batches", "3")
}

func sqliteSink(name, table, query string) string {
	const options = "connector = 'sqlite', path = 'out.db', create_table = true"
	return fmt.Sprintf("CREATE TABLE %s WITH (%s, table = '%s') AS %s;", name, options, table, query)
}

func TestASourceThatIsLoadedFirstNeedsNoFinalLineEnd(t *testing.T) {
	t.Parallel()
	j := sqlJob(t, `CREATE TABLE t (id int PRIMARY KEY) WITH (connector = 'file', paths = 't.csv', format = 'csv', load = 'first');
		CREATE MATERIALIZED VIEW v AS SELECT id FROM t;`)
	j.put("t.csv", "id\n1\n2")
	stop := j.start()
	j.awaitNext(2)
	stop()
	j.holds("v", "1", "2")
}

func TestAnAddedTableThatFailsIsPausedUntilTheEditIsCorrected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ key, units, cause string }{
		"an appended row is refused": {"", "units", "positive"},
		"the query fails":            {"PRIMARY KEY", "25 / units AS units", "division by zero"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := salesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
			j.outDBHas("CREATE TABLE stock (id integer PRIMARY KEY, units integer CONSTRAINT positive CHECK (units > 0))")
			stop := j.start()
			j.awaitNext(3)
			j.put("stock.csv", lines("id,units", "1,5", "2,0"))
			j.add("CREATE TABLE stock (id int " + c.key + ", units int) WITH (connector = 'file', paths = 'stock.csv', format = 'csv');" +
				sqliteSink("copied", "stock", "SELECT id, "+c.units+" FROM stock"))
			j.succeeds("reload")
			j.await("the pause", func(st *server.Status) bool {
				return st.Ready && strings.Contains(strings.Join(st.Warnings, " "), c.cause)
			})
			j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
			j.awaitNext(4)
			j.outDBHas("SELECT count(*) FROM other UNION ALL SELECT count(*) FROM stock", "4", "0")

			j.replace("FROM stock;", "FROM stock WHERE units > 0; SET migration.name = 'fix'; SET migration.accept = true;")
			j.succeeds("reload")
			j.awaitNext(6)
			stop()
			j.outDBHas("SELECT units FROM stock", "5")
		})
	}
}
