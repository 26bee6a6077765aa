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
	"github.com/tridentd/tridentd/server"
)

// awaitWarning waits until the pipeline is ready, and its status has a text.
func (j *job) awaitWarning(text string) {
	j.t.Helper()
	j.await(text, func(st *server.Status) bool {
		return st.Ready && strings.Contains(strings.Join(st.Warnings, " "), text)
	})
}

// The expression fails just before a sink that upserts, before one of changes, and before an aggregate.
func TestAFailingRowHoldsItsSinksThroughAKill(t *testing.T) {
	t.Parallel()
	const shares = "SELECT id, 20 / units AS n FROM sales"
	j := salesJob(t, "SET on_bad_record = 'fail_view';", sqliteSink("shares", "shares", shares), sqliteSink("log", "log", shares),
		sqliteSink("sums", "sums", "SELECT shop, sum(20 / units) AS n FROM sales GROUP BY shop"),
		sqliteSink("other", "other", "SELECT id FROM sales"))
	j.replace("table = 'log'", "table = 'log', changes.op = 'op'")
	sinksSumUpTo := func(want string) {
		t.Helper()
		j.outDBHas(`SELECT sum(n) FROM shares UNION ALL SELECT sum(n) FROM sums
			UNION ALL SELECT sum(iif(op = 'insert', n, -n)) FROM log`, want, want, want)
	}
	p := j.spawn("run", "--listen", "127.0.0.1:0")
	j.awaitNext(3)
	j.sells("2", "1,north,tea,0,2026-03-02T09:00:00Z", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.awaitNext(5)
	j.awaitWarning("sink shares is held")
	j.tells(j.succeeds("status"), "table sales, key 1: 20 / units: division by zero")
	p.signal(os.Kill)
	p.exit(patience)
	j.haltsWith(batch.CodeBadRecord).says("is held", "key 1")

	// One row heals while another begins to fail.
	j.sells("3", "1,north,tea,10,2026-03-02T09:00:00Z", "5,west,jam,0,2026-03-03T12:00:00Z")
	j.haltsWith(batch.CodeBadRecord).says("is held", "key 5")
	sinksSumUpTo("19")
	j.outDBHas("SELECT count(*) FROM other", "5")
	j.sells("4", "5,west,jam,20,2026-03-03T12:00:00Z")
	j.run(0)
	sinksSumUpTo("32")
	j.succeeds("replay", "--verify", "--min-batches", "5")

	// An edit heals too, unless its query still fails.
	j.sells("5", "5,west,jam,0,2026-03-03T12:00:00Z")
	stop := j.start()
	j.awaitNext(9)
	j.replace("20 / units", "40 / units")
	j.tells(j.exitsWith(2, "reload"), "the change is refused", "key 5")
	j.replace("40 / units", "20 / units")
	for range 3 {
		j.replace("20 / units", "20 / nullif(units, 0)")
	}
	j.succeeds("reload")
	stop()
	j.run(0)
	sinksSumUpTo("31")
}

func TestAFailingRowHoldsTheSinkOfACluster(t *testing.T) {
	t.Parallel()
	j, b := kafkaShop(t)
	b.topic("out", 1)
	j.add(`SET cluster.slots = 2; SET on_bad_record = 'fail_view'; CREATE TABLE out WITH (connector = 'kafka', topic = 'out')
		AS SELECT id, 12 / amount AS n FROM orders WHERE id > 1;`)
	j.run(0)
	for _, record := range []string{`{"id":3,"amount":0}`, `{"id":2,"amount":1}`} {
		b.produce("t", record)
		j.haltsWith(batch.CodeBadRecord).says("sink out is held", "key 3")
	}
	j.replace("id > 1", "id >= 2") // no old version could continue after a refusal
	j.haltsWith(batch.CodeBadRecord).says("sink out is held", "key 3")
	b.produce("t", `{"id":2,"amount":2}`, `{"id":3,"amount":3}`)
	j.run(0)
	want := []string{`{"id":2,"n":2}`, `{"id":2,"n":6}`, `{"id":3,"n":4}`}
	if got := slices.Sorted(slices.Values(b.committedValues("out"))); !slices.Equal(got, want) {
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
			j := salesJob(t, sqliteSink("other", "other", "SELECT id FROM sales"))
			stop := j.start()
			j.awaitNext(3)
			j.put("extra.csv", lines("id", "1", "13"))
			j.add(c.edit)
			j.succeeds("reload")
			j.awaitWarning(c.cause)
			j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
			j.awaitNext(4)
			j.outDBHas("SELECT count(*) FROM other", "4")
			j.replace(c.edit, "")
			j.succeeds("reload")
			stop()
			j.run(0)
		})
	}
}

func TestTransactionsContinueWithoutAnAddedTableThatFails(t *testing.T) {
	t.Parallel()
	const table = `CREATE TABLE %[1]s (id int PRIMARY KEY)
		WITH (connector = 'file', paths = '%[1]s*.jsonl', format = 'debezium', transactions = 'commits');`
	j := sqlJob(t, "CREATE TABLE commits (status text) WITH (connector = 'file', paths = 'commits*.jsonl', format = 'json');"+
		fmt.Sprintf(table, "a")+"CREATE MATERIALIZED VIEW v AS SELECT id FROM a;")
	commit := func(id int) {
		for _, name := range []string{"a", "b"} {
			j.put(fmt.Sprint(name, id, ".jsonl"), lines(fmt.Sprintf(
				`{"op":"c","after":{"id":%d},"source":{"table":%q},"transaction":{"id":"%[1]d:10"}}`, id, name)))
		}
		j.put(fmt.Sprint("commits", id, ".jsonl"), lines(fmt.Sprintf(`{"status":"END","id":"%d:30","data_collections":[`+
			`{"data_collection":"public.a","event_count":1},{"data_collection":"public.b","event_count":1}]}`, id)))
	}
	commit(1)
	stop := j.start()
	j.awaitNext(2)
	j.add(fmt.Sprintf(table, "b") + sqliteSink("s", "s", "SELECT id, 6 / (id - 1) AS n FROM b"))
	j.succeeds("reload")
	j.awaitWarning("division by zero")
	commit(2)
	j.awaitState("v", "1", "2")
	j.replace("(id - 1)", "id")
	j.succeeds("reload")
	j.awaitNext(6)
	stop()
	j.outDBHas("SELECT n FROM s ORDER BY id", "6", "3")
}
