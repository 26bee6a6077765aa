package daemon_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

const ratios = `SET connections.kafka.brokers = 'BROKERS';
CREATE TABLE orders (paid boolean) WITH (connector = 'kafka', topics = 'orders', format = 'json');
CREATE TABLE visits (id int) WITH (connector = 'kafka', topics = 'visits', format = 'json');
CREATE TABLE refunds (id int) WITH (connector = 'kafka', topics = 'refunds', format = 'json');
CREATE MATERIALIZED VIEW paid AS SELECT 100 * count(*) FILTER (WHERE paid) / count(*) AS percent FROM orders;
CREATE MATERIALIZED VIEW conversion AS
  SELECT 100 * (SELECT count(*) FROM orders) / (SELECT count(*) FROM visits) AS percent;
CREATE MATERIALIZED VIEW refunded AS SELECT count(*) FROM refunds;
`

func TestFirstBatchReadsEveryTopicThatHasRecords(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		settings string
		flags    []string
	}{
		"one process": {},
		"cluster":     {"SET ledger.kafka.lease = '60s';\nSET cluster.slots = 2;\n", []string{"--worker", "one"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := e2e.FakeBrokers(t)
			b.Topic("orders", 1)
			b.Topic("visits", 3)
			b.Topic("refunds", 2)
			b.Produce("orders", `{"paid":true}`, `{"paid":false}`)
			b.Produce("visits", `{"id":1}`, `{"id":2}`, `{"id":3}`, `{"id":4}`)
			j := jobInSQL(t, c.settings+strings.Replace(ratios, "BROKERS", strings.Join(b.Addrs, ","), 1))
			j.Start(c.flags...)
			j.Await("a commit", func(st *server.Status) bool { return st.Committed > 0 })
			j.AwaitNext(6)
			j.Holds("paid", "50")
			j.Holds("conversion", "50")
			j.Holds("refunded", "0")
		})
	}
}

const ratioOfFiles = `CREATE TABLE orders (id int) WITH (connector = 'file', paths = 'orders.csv', format = 'csv');
CREATE TABLE visits (id int) WITH (connector = 'file', paths = 'visits.csv', format = 'csv');
CREATE MATERIALIZED VIEW conversion AS
  SELECT 100 * (SELECT count(*) FROM orders) / (SELECT count(*) FROM visits) AS percent;
`

func TestFirstBatchReadsEveryFileThatHasRecords(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ orders, visits, want string }{
		"both have records": {"id\n1\n", "id\n1\n2\n", "50"},
		"no line end":       {"id\n1\n", "id\n1", "100"},
		"one is empty":      {"id\n", "id\n1\n", "0"},
	} {
		t.Run(name, func(t *testing.T) {
			j := jobInSQL(t, ratioOfFiles)
			j.Put("orders.csv", c.orders)
			j.Put("visits.csv", c.visits)
			j.Run(0)
			j.Holds("conversion", c.want)
		})
	}
}

func TestTotalHasItsRowAfterADrainWithoutInput(t *testing.T) {
	t.Parallel()
	j := jobInSQL(t, `CREATE TABLE t (id int) WITH (connector = 'file', paths = 't.csv', format = 'csv');
CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM t;`)
	j.Put("t.csv", "id\n")
	j.Run(0, "--drain")
	j.Holds("total", "0")
}

// A total writes its row even without input, so it cannot run the batches from before its table was added.
func TestReplayAfterATableIsAddedWithAView(t *testing.T) {
	t.Parallel()
	const orders = `SET migration.auto = true;
CREATE TABLE orders (id int) WITH (connector = 'file', paths = 'orders.csv', format = 'csv');
CREATE MATERIALIZED VIEW sold AS SELECT count(*), max(id) FROM orders;
`
	const visits = "CREATE TABLE visits (id int) WITH (connector = 'file', paths = 'visits.csv', format = 'csv');\n"
	for name, c := range map[string]struct {
		query            string
		replaysFromFirst bool
	}{
		"groups":             {"SELECT id, count(*) FROM visits GROUP BY id", true},
		"total":              {"SELECT count(*) FROM visits", false},
		"total of groups":    {"SELECT max(n) FROM (SELECT count(*) AS n FROM visits GROUP BY id) g", false},
		"rollup":             {"SELECT id, count(*) FROM visits GROUP BY ROLLUP (id)", false},
		"constant rows":      {"SELECT id FROM visits UNION ALL SELECT 0", false},
		"only constant rows": {"SELECT 1 AS id", false},
		"total in subquery":  {"SELECT id FROM visits WHERE id >= (SELECT avg(id) FROM visits)", false},
	} {
		t.Run(name, func(t *testing.T) {
			j := jobInSQL(t, orders)
			j.Put("orders.csv", "id\n1\n")
			j.Run(0)
			j.Put("visits.csv", "id\n1\n2\n")
			j.Put("shop.sql", orders+visits+"CREATE MATERIALIZED VIEW added AS "+c.query+";\n")
			j.Run(0)
			j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
			if code, out := j.Verify("--to", "1"); (code == 0) != c.replaysFromFirst {
				t.Errorf("the replay of the first batch exits with status %d:\n%s", code, out)
			}
		})
	}
}

func TestReplayAfterASourceIsAddedWithATotalInGo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	totalsOf := func(sources ...string) *engine.Pipeline {
		p := engine.New("shop")
		for _, name := range sources {
			lines := engine.From(p, name, file.Paths(filepath.Join(dir, name)), codec.String())
			engine.AggregateAllRows(engine.Inserts(lines), name+"_total", engine.Count[string]("n"))
		}
		return p
	}
	j := e2e.GoJob(t, totalsOf("orders"))
	j.Dir = dir
	j.Put("orders", "a\n")
	j.Run(0)

	j.Put("visits", "a\nb\n")
	j.Pipelines = []*engine.Pipeline{totalsOf("orders", "visits")}
	j.Run(0)
	j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
	_, refusal := j.Verify("--to", "1")
	j.Tells(refusal, "no batch up to txid 1 was made by this pipeline", "plan_changed")
}

func jobInSQL(t *testing.T, text string) *e2e.Job {
	dir := t.TempDir()
	j := &e2e.Job{T: t, Name: "shop", Dir: dir, File: filepath.Join(dir, "shop.sql"), Data: filepath.Join(dir, "data")}
	j.Put("shop.sql", text)
	return j
}
