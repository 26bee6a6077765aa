package daemon_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

// The payments take several batches, and the run stops in the middle of them.
func TestASinkWaitsForTheEndOfAnAddedFile(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, "SET batch.max_records = 3; CREATE MATERIALIZED VIEW v AS SELECT id FROM sales;")
	j.Run(0)
	j.Put("paid.csv", e2e.Lines("id", "11", "12", "13", "14", "15", "16", "bad", "17", "18", "1", "2"))
	const unpaid = " AS SELECT id FROM sales WHERE NOT EXISTS (SELECT FROM paid WHERE paid.id = sales.id);"
	j.Add(`CREATE TABLE paid (id int PRIMARY KEY) WITH (connector = 'file', paths = 'paid.csv', format = 'csv');
		CREATE TABLE due WITH (connector = 'sqlite', path = 'out.db', table = 'due', create_table = true)` + unpaid + `
		CREATE TABLE log WITH (connector = 'sqlite', path = 'out.db', table = 'log', create_table = true, changes.op = 'op')` +
		unpaid + sqliteSink("other", "other", "SELECT id FROM sales"))
	j.Succeeds("migrate")
	j.Run(4)
	outDBHas(j, "SELECT id FROM due UNION ALL SELECT id FROM log")
	outDBHas(j, "SELECT id FROM other ORDER BY 1", "1", "2", "3")

	outDBHas(j, "CREATE TRIGGER once BEFORE DELETE ON due BEGIN INSERT INTO log VALUES ('undone', OLD.id); END")
	j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.Add("SET on_bad_record = 'skip';")
	j.Run(0)
	outDBHas(j, "SELECT id FROM due ORDER BY 1", "3", "4")
	outDBHas(j, "SELECT op || id FROM log ORDER BY 1", "insert3", "insert4")
	j.Succeeds("replay", "--verify", "--min-batches", "2")
}

func TestASinkWaitsForTheEndOfAnAddedTopic(t *testing.T) {
	t.Parallel()
	for name, setting := range map[string]string{"one process": "", "cluster": "SET cluster.slots = 2;"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j, b := e2e.KafkaShop(t)
			b.Topic("paid", 1)
			b.Topic("due", 1)
			j.Add(setting + "SET batch.max_records = 2;")
			j.Add("CREATE TABLE due WITH (connector = 'kafka', topic = 'due') AS SELECT id FROM orders WHERE id = 1;")
			j.Run(0)
			for _, id := range []int{11, 12, 13, 14, 2} {
				b.Produce("paid", fmt.Sprintf(`{"id":%d}`, id))
			}
			j.Replace("CREATE TABLE due", `CREATE TABLE paid (id int PRIMARY KEY)
				WITH (connector = 'kafka', topics = 'paid', format = 'json'); CREATE TABLE due`)
			j.Replace("id = 1", "NOT EXISTS (SELECT FROM paid WHERE paid.id = orders.id)")
			j.Run(0)
			if got := b.CommittedValues("due"); !slices.Equal(got, []string{`{"id":1}`, `{"id":1}`}) {
				t.Errorf("the topic holds %q", got)
			}
		})
	}
}

func TestARefusedRowOfAnAddedTableHoldsOnlyItsSink(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
	outDBHas(j, "CREATE TABLE stock (id integer PRIMARY KEY, units integer CONSTRAINT positive CHECK (units > 0))")
	stop := j.Start()
	j.AwaitNext(3)
	j.Put("stock1.csv", e2e.Lines("id,units", "1,5", "2,0"))
	j.Add(`CREATE TABLE stock (id int PRIMARY KEY, units int) WITH (connector = 'file', paths = 'stock*.csv', format = 'csv');` +
		sqliteSink("copied", "stock", "SELECT id, units FROM stock"))
	j.Succeeds("reload")
	j.AwaitNext(5)
	j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.AwaitNext(6)
	j.Tells(j.Succeeds("status"), "sink copied is held")
	_, log := stop()
	j.Tells(log, "the sink is held", "positive")
	outDBHas(j, "SELECT count(*) FROM other UNION ALL SELECT count(*) FROM stock", "4", "0")

	before := j.CommittedTxid()
	stop = j.Start()
	j.Await("another attempt", func(st *server.Status) bool { return int64(st.Committed) > before })
	j.Put("stock2.csv", e2e.Lines("id,units", "2,7"))
	j.Await("the correction", func(st *server.Status) bool { return st.Sinks[0].Records == 2 })
	stop()
	outDBHas(j, "SELECT units FROM stock ORDER BY id", "5", "7")
	j.Succeeds("replay", "--verify", "--min-batches", "3")
}

func sqliteSink(name, table, query string) string {
	const options = "connector = 'sqlite', path = 'out.db', create_table = true"
	return fmt.Sprintf("CREATE TABLE %s WITH (%s, table = '%s') AS %s;", name, options, table, query)
}

func TestASourceThatIsLoadedFirstNeedsNoFinalLineEnd(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `CREATE TABLE t (id int PRIMARY KEY) WITH (connector = 'file', paths = 't.csv', format = 'csv', load = 'first');
		CREATE MATERIALIZED VIEW v AS SELECT id FROM t;`)
	j.Put("t.csv", "id\n1\n2")
	stop := j.Start()
	j.AwaitNext(2)
	stop()
	j.Holds("v", "1", "2")
}

func TestAnAddedTableThatFailsIsPausedUntilTheEditIsCorrected(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ key, units, cause string }{
		"an appended row is refused": {"", "units", "positive"},
		"the query fails":            {"PRIMARY KEY", "25 / units AS units", "division by zero"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := e2e.SalesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
			outDBHas(j, "CREATE TABLE stock (id integer PRIMARY KEY, units integer CONSTRAINT positive CHECK (units > 0))")
			stop := j.Start()
			j.AwaitNext(3)
			j.Put("stock.csv", e2e.Lines("id,units", "1,5", "2,0"))
			j.Add("CREATE TABLE stock (id int " + c.key + ", units int) WITH (connector = 'file', paths = 'stock.csv', format = 'csv');" +
				sqliteSink("copied", "stock", "SELECT id, "+c.units+" FROM stock"))
			j.Succeeds("reload")
			j.Await("the pause", func(st *server.Status) bool {
				return st.Ready && strings.Contains(strings.Join(st.Warnings, " "), c.cause)
			})
			j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
			j.AwaitNext(4)
			outDBHas(j, "SELECT count(*) FROM other UNION ALL SELECT count(*) FROM stock", "4", "0")

			j.Replace("FROM stock;", "FROM stock WHERE units > 0; SET migration.name = 'fix'; SET migration.accept = true;")
			j.Succeeds("reload")
			j.AwaitNext(6)
			stop()
			outDBHas(j, "SELECT units FROM stock", "5")
		})
	}
}
