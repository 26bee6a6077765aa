package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// The expression fails just before a sink that upserts, before one of changes, and before an aggregate.
func TestAFailingRowHoldsItsSinksThroughAKill(t *testing.T) {
	t.Parallel()
	const shares = "SELECT id, 20 / units AS n FROM sales"
	j := e2e.SalesJob(t, "SET on_bad_record = 'fail_view';", sqliteSink("shares", "shares", shares), sqliteSink("log", "log", shares),
		sqliteSink("sums", "sums", "SELECT shop, sum(20 / units) AS n FROM sales GROUP BY shop"),
		sqliteSink("other", "other", "SELECT id FROM sales"))
	j.Replace("table = 'log'", "table = 'log', changes.op = 'op'")
	sinksSumUpTo := func(want string) {
		t.Helper()
		outDBHas(j, `SELECT sum(n) FROM shares UNION ALL SELECT sum(n) FROM sums
			UNION ALL SELECT sum(iif(op = 'insert', n, -n)) FROM log`, want, want, want)
	}
	p := j.Spawn("run", "--listen", "127.0.0.1:0")
	j.AwaitNext(3)
	j.Sells("2", "1,north,tea,0,2026-03-02T09:00:00Z", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.AwaitNext(5)
	j.AwaitWarning("sink shares is held")
	j.Tells(j.Succeeds("status"), "table sales, key 1: 20 / units: division by zero")
	p.Signal(os.Kill)
	p.Exit(e2e.Patience)
	j.HaltsWith(batch.CodeBadRecord).Says("is held", "key 1")

	// One row heals while another begins to fail.
	j.Sells("3", "1,north,tea,10,2026-03-02T09:00:00Z", "5,west,jam,0,2026-03-03T12:00:00Z")
	j.HaltsWith(batch.CodeBadRecord).Says("is held", "key 5")
	sinksSumUpTo("19")
	outDBHas(j, "SELECT count(*) FROM other", "5")
	j.Sells("4", "5,west,jam,20,2026-03-03T12:00:00Z")
	j.Run(0)
	sinksSumUpTo("32")
	j.Succeeds("replay", "--verify", "--min-batches", "5")

	// An edit heals too, unless its query still fails.
	j.Sells("5", "5,west,jam,0,2026-03-03T12:00:00Z")
	stop := j.Start()
	j.AwaitNext(9)
	j.Replace("20 / units", "40 / units")
	j.Tells(j.ExitsWith(2, "reload"), "the change is refused", "key 5")
	j.Replace("40 / units", "20 / units")
	for range 3 {
		j.Replace("20 / units", "20 / nullif(units, 0)")
	}
	j.Succeeds("reload")
	stop()
	j.Run(0)
	sinksSumUpTo("31")
}

func TestAFailingRowHoldsTheSinkOfACluster(t *testing.T) {
	t.Parallel()
	j, b := e2e.KafkaShop(t)
	b.Topic("out", 1)
	j.Add(`SET cluster.slots = 2; SET on_bad_record = 'fail_view'; CREATE TABLE out WITH (connector = 'kafka', topic = 'out')
		AS SELECT id, 12 / amount AS n FROM orders WHERE id > 1;`)
	j.Run(0)
	for _, record := range []string{`{"id":3,"amount":0}`, `{"id":2,"amount":1}`} {
		b.Produce("t", record)
		j.HaltsWith(batch.CodeBadRecord).Says("sink out is held", "key 3")
	}
	j.Replace("id > 1", "id >= 2") // no old version could continue after a refusal
	j.HaltsWith(batch.CodeBadRecord).Says("sink out is held", "key 3")
	b.Produce("t", `{"id":2,"amount":2}`, `{"id":3,"amount":3}`)
	j.Run(0)
	want := []string{`{"id":2,"n":2}`, `{"id":2,"n":6}`, `{"id":3,"n":4}`}
	if got := slices.Sorted(slices.Values(b.CommittedValues("out"))); !slices.Equal(got, want) {
		t.Errorf("the topic holds %q", got)
	}
}

// refusingEndpoint returns the URL of a server that refuses a request with the number 13.
func refusingEndpoint(t *testing.T) string {
	endpoint := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), ":13") {
			http.Error(w, "unlucky", http.StatusUnprocessableEntity)
		}
	}))
	t.Cleanup(endpoint.Close)
	return endpoint.URL
}

func TestOldTablesContinueWhileAnAddedOneFails(t *testing.T) {
	t.Parallel()
	const table = "CREATE TABLE extra (id int%s) WITH (connector = 'file', paths = 'extra.csv', format = 'csv'%s);"
	const query = "SELECT id, 1 / (extra.id - 13) AS n FROM extra LEFT JOIN sales USING (id)"
	for name, c := range map[string]struct{ edit, cause string }{
		"loaded first": {fmt.Sprintf(table, " PRIMARY KEY", ", load = 'first'") + sqliteSink("s", "s", query), "division by zero"},
		"only a view":  {fmt.Sprintf(table, " PRIMARY KEY", "") + "CREATE MATERIALIZED VIEW v AS " + query + ";", "division by zero"},
		"HTTP": {
			fmt.Sprintf(table, "", "") + "CREATE TABLE s WITH (connector = 'http', url = '" + refusingEndpoint(t) + "') AS TABLE extra;",
			"422",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			j := e2e.SalesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
			stop := j.Start()
			j.AwaitNext(3)
			j.Put("extra.csv", e2e.Lines("id", "1", "13"))
			j.Add(c.edit)
			j.Succeeds("reload")
			j.AwaitWarning(c.cause)
			j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
			j.AwaitNext(4)
			outDBHas(j, "SELECT count(*) FROM other", "4")
			j.Replace(c.edit, "")
			j.Succeeds("reload")
			stop()
			j.Run(0)
		})
	}
}

func TestTransactionsContinueWithoutAnAddedTableThatFails(t *testing.T) {
	t.Parallel()
	const table = `CREATE TABLE %[1]s (id int PRIMARY KEY)
		WITH (connector = 'file', paths = '%[1]s*.jsonl', format = 'debezium', transactions = 'commits');`
	j := e2e.SQLJob(t, "CREATE TABLE commits (status text) WITH (connector = 'file', paths = 'commits*.jsonl', format = 'json');"+
		fmt.Sprintf(table, "a")+"CREATE MATERIALIZED VIEW v AS SELECT id FROM a;")
	commit := func(id int) {
		for _, name := range []string{"a", "b"} {
			j.Put(fmt.Sprint(name, id, ".jsonl"), e2e.Lines(fmt.Sprintf(
				`{"op":"c","after":{"id":%d},"source":{"table":%q},"transaction":{"id":"%[1]d:10"}}`, id, name)))
		}
		j.Put(fmt.Sprint("commits", id, ".jsonl"), e2e.Lines(fmt.Sprintf(`{"status":"END","id":"%d:30","data_collections":[`+
			`{"data_collection":"public.a","event_count":1},{"data_collection":"public.b","event_count":1}]}`, id)))
	}
	commit(1)
	stop := j.Start()
	j.AwaitNext(2)
	j.Add(fmt.Sprintf(table, "b") + sqliteSink("s", "s", "SELECT id, 6 / (id - 1) AS n FROM b"))
	j.Succeeds("reload")
	j.AwaitWarning("division by zero")
	commit(2)
	j.AwaitState("v", "1", "2")
	j.Replace("(id - 1)", "id")
	j.Succeeds("reload")
	j.AwaitNext(6)
	stop()
	outDBHas(j, "SELECT n FROM s ORDER BY id", "6", "3")
}
