package daemon_test

import (
	"net/http"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/tridentd/tridentd/server"
)

// awaitAnswer repeats a query until its only value, or its error, contains a text.
func (j *job) awaitAnswer(conn *pgx.Conn, query, text string) {
	j.t.Helper()
	var got string
	defer func() {
		if !strings.Contains(got, text) {
			j.t.Logf("%s: %s", query, got)
		}
	}()
	j.eventually(func() bool {
		got = readAfter(j.t, conn, "off", query)
		return strings.Contains(got, text)
	})
}

func (j *job) acceptsStaleness(conn *pgx.Conn, limit string) {
	j.t.Helper()
	if _, err := conn.Exec(j.t.Context(), "SET tridentd.max_staleness = '"+limit+"'"); err != nil {
		j.t.Fatal(err)
	}
}

func TestRemedyForStale(t *testing.T) {
	t.Parallel()
	j := salesJob(t, `SET tridentd.max_staleness = '2s'; SET on_bad_record = 'fail_view';
		CREATE TABLE idle (id int PRIMARY KEY) WITH (connector = 'file', paths = 'idle.csv', format = 'csv');
		CREATE MATERIALIZED VIEW total AS SELECT sum(units) AS units FROM sales;
		CREATE VIEW plain AS SELECT * FROM total;
		CREATE MATERIALIZED VIEW broken AS SELECT id, 1 / id AS part FROM idle;`, sqliteSink("copied", "t", "SELECT id FROM sales"))
	j.put("idle.csv", lines("id", "0"))
	p := j.holding(anyPostgresPort)
	j.awaitNext(4)
	conn := j.session()
	const views = "SELECT string_agg(concat_ws(' ', name, kind, status, rows), ', ' ORDER BY name) FROM tridentd.views"
	j.awaitAnswer(conn, views,
		"broken materialized view failed 0, copied sink current 3, plain view current, total materialized view current 1")
	j.awaitAnswer(conn, "SELECT cause FROM tridentd.views WHERE name = 'broken'", "division by zero")
	j.awaitAnswer(conn, "SELECT 'sum ' || units FROM plain", "sum 11")

	j.succeeds("pause")
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.awaitAnswer(conn, "SELECT units FROM plain", "changes to sales: the pipeline is paused (SQLSTATE 55000)")
	j.awaitAnswer(conn, "SELECT 'id ' || id FROM idle", "id 0")
	j.awaitAnswer(conn, "SELECT array_agg(name || ':' || kind || rows) FROM tridentd.sources WHERE staleness > '2s'", "{sales:file3}")
	j.holds("total", "11")
	for _, path := range []string{"states/total", "states/total/rows", "states/total/download", "sql?q=TABLE+plain"} {
		for limit, want := range map[string]int{"": http.StatusServiceUnavailable, "0": http.StatusOK, "soon": http.StatusBadRequest} {
			if status, seconds := p.stalenessOf(path, limit); status != want || status == http.StatusOK && seconds < 2 {
				t.Errorf("%s with the limit %q: status %d, %v seconds", path, limit, status, seconds)
			}
		}
	}
	j.acceptsStaleness(conn, "0")
	j.tells(readAfter(t, conn, "off", "SELECT 'sum ' || units FROM plain"), "sum 11")

	j.acceptsStaleness(conn, "2s")
	j.succeeds("resume")
	j.tells(readAfter(t, conn, "now", "SELECT 'sum ' || units FROM plain"), "sum 12")
	j.awaitAnswer(conn, "SELECT 'sum ' || units FROM plain", "sum 12")
}

func TestARemovedViewExceedsEveryStalenessLimit(t *testing.T) {
	t.Parallel()
	j := salesJob(t, "CREATE MATERIALIZED VIEW total AS SELECT sum(units) AS units FROM sales;")
	j.run(0)
	j.put(filepath.Base(j.file), salesTable)
	j.sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.run(0)
	p := j.holding(anyPostgresPort)
	conn := j.session()
	j.awaitAnswer(conn, "SELECT 'sum ' || units FROM total", "sum 11")

	j.acceptsStaleness(conn, "1h")
	j.awaitAnswer(conn, "SELECT 'sum ' || sum(units) FROM sales", "sum 12")
	for _, after := range []string{"off", "now"} {
		j.tells(readAfter(t, conn, after, "SELECT total.units FROM sales, total"), "total is no longer in the pipeline", "55000")
	}
	for _, path := range []string{"states/total", "states/total/rows", "states/total/download", "sql?q=TABLE+total"} {
		for limit, want := range map[string]int{"1h": http.StatusServiceUnavailable, "": http.StatusOK} {
			if status, _ := p.stalenessOf(path, limit); status != want {
				t.Errorf("%s with the limit %q: status %d, want %d", path, limit, status, want)
			}
		}
	}
}

// stalenessOf requests rows with a limit, and returns the status and the staleness of the response.
func (p *pod) stalenessOf(path, limit string) (status int, seconds float64) {
	p.t.Helper()
	req, err := http.NewRequestWithContext(p.t.Context(), http.MethodGet, p.url+"/api/v1/"+path, nil)
	if err != nil {
		p.t.Fatal(err)
	}
	req.Header.Set("Tridentd-Max-Staleness", limit)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.t.Fatal(err)
	}
	defer resp.Body.Close()
	seconds, _ = strconv.ParseFloat(resp.Header.Get("Tridentd-Staleness"), 64)
	return resp.StatusCode, seconds
}

func TestAWorkerLearnsItsStalenessFromTheMaster(t *testing.T) {
	t.Parallel()
	b := fakeBrokers(t)
	b.topic("t", 1)
	b.produce("t", "a")
	master := newJob(t, b, rankedOnCluster)
	worker := master.replica()
	master.start("--worker", "one")
	master.await("the first commit", func(st *server.Status) bool { return allSlotsReady(st) && st.Committed > 0 })
	worker.start("--worker", "two", anyPostgresPort)
	worker.await("its slots", func(st *server.Status) bool { return st.Ready && allSlotsReady(st) })
	conn := worker.session()
	worker.awaitAnswer(conn, "SELECT status FROM tridentd.views WHERE name = 'counts'", "current")
	master.succeeds("pause")
	b.produce("t", "b")
	worker.acceptsStaleness(conn, "3s")
	worker.awaitAnswer(conn, countWords, "the pipeline is paused")
}
