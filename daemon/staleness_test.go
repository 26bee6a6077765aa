package daemon_test

import (
	"net/http"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/server"
)

func TestRemedyForStale(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, `SET tridentd.max_staleness = '2s'; SET on_bad_record = 'fail_view';
		CREATE TABLE idle (id int PRIMARY KEY) WITH (connector = 'file', paths = 'idle.csv', format = 'csv');
		CREATE MATERIALIZED VIEW total AS SELECT sum(units) AS units FROM sales;
		CREATE VIEW plain AS SELECT * FROM total;
		CREATE MATERIALIZED VIEW broken AS SELECT id, 1 / id AS part FROM idle;`, sqliteSink("copied", "t", "SELECT id FROM sales"))
	j.Put("idle.csv", e2e.Lines("id", "0"))
	p := j.Holding(e2e.AnyPostgresPort)
	j.AwaitNext(4)
	conn := j.Session()
	const views = "SELECT string_agg(concat_ws(' ', name, kind, status, rows), ', ' ORDER BY name) FROM tridentd.views"
	j.AwaitAnswer(conn, views,
		"broken materialized view failed 0, copied sink current 3, plain view current, total materialized view current 1")
	j.AwaitAnswer(conn, "SELECT cause FROM tridentd.views WHERE name = 'broken'", "division by zero")
	j.AwaitAnswer(conn, "SELECT 'sum ' || units FROM plain", "sum 11")

	j.Succeeds("pause")
	j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.AwaitAnswer(conn, "SELECT units FROM plain", "changes to sales: the pipeline is paused (SQLSTATE 55000)")
	j.AwaitAnswer(conn, "SELECT 'id ' || id FROM idle", "id 0")
	j.AwaitAnswer(conn, "SELECT array_agg(name || ':' || kind || rows) FROM tridentd.sources WHERE staleness > '2s'", "{sales:file3}")
	j.Holds("total", "11")
	for _, path := range []string{"states/total", "states/total/rows", "states/total/download", "sql?q=TABLE+plain"} {
		for limit, want := range map[string]int{"": http.StatusServiceUnavailable, "0": http.StatusOK, "soon": http.StatusBadRequest} {
			if status, seconds := stalenessOf(p, path, limit); status != want || status == http.StatusOK && seconds < 2 {
				t.Errorf("%s with the limit %q: status %d, %v seconds", path, limit, status, seconds)
			}
		}
	}
	j.AcceptsStaleness(conn, "0")
	j.Tells(e2e.ReadAfter(t, conn, "off", "SELECT 'sum ' || units FROM plain"), "sum 11")

	j.AcceptsStaleness(conn, "2s")
	j.Succeeds("resume")
	j.Tells(e2e.ReadAfter(t, conn, "now", "SELECT 'sum ' || units FROM plain"), "sum 12")
	j.AwaitAnswer(conn, "SELECT 'sum ' || units FROM plain", "sum 12")
}

func TestARemovedViewExceedsEveryStalenessLimit(t *testing.T) {
	t.Parallel()
	j := e2e.SalesJob(t, "CREATE MATERIALIZED VIEW total AS SELECT sum(units) AS units FROM sales;")
	j.Run(0)
	j.Put(filepath.Base(j.File), e2e.SalesTable)
	j.Sells("2", "4,south,jam,1,2026-03-03T12:00:00Z")
	j.Run(0)
	p := j.Holding(e2e.AnyPostgresPort)
	conn := j.Session()
	j.AwaitAnswer(conn, "SELECT 'sum ' || units FROM total", "sum 11")

	j.AcceptsStaleness(conn, "1h")
	j.AwaitAnswer(conn, "SELECT 'sum ' || sum(units) FROM sales", "sum 12")
	for _, after := range []string{"off", "now"} {
		j.Tells(e2e.ReadAfter(t, conn, after, "SELECT total.units FROM sales, total"), "total is no longer in the pipeline", "55000")
	}
	for _, path := range []string{"states/total", "states/total/rows", "states/total/download", "sql?q=TABLE+total"} {
		for limit, want := range map[string]int{"1h": http.StatusServiceUnavailable, "": http.StatusOK} {
			if status, _ := stalenessOf(p, path, limit); status != want {
				t.Errorf("%s with the limit %q: status %d, want %d", path, limit, status, want)
			}
		}
	}
}

// stalenessOf requests rows with a limit, and returns the status and the staleness of the response.
func stalenessOf(p *e2e.Pod, path, limit string) (status int, seconds float64) {
	p.T.Helper()
	req, err := http.NewRequestWithContext(p.T.Context(), http.MethodGet, p.URL+"/api/v1/"+path, nil)
	if err != nil {
		p.T.Fatal(err)
	}
	req.Header.Set("Tridentd-Max-Staleness", limit)
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		p.T.Fatal(err)
	}
	defer resp.Body.Close()
	seconds, _ = strconv.ParseFloat(resp.Header.Get("Tridentd-Staleness"), 64)
	return resp.StatusCode, seconds
}

func TestAWorkerLearnsItsStalenessFromTheMaster(t *testing.T) {
	t.Parallel()
	b := e2e.FakeBrokers(t)
	b.Topic("t", 1)
	b.Produce("t", "a")
	master := e2e.NewJob(t, b, rankedOnCluster)
	worker := master.Replica()
	master.Start("--worker", "one")
	master.Await("the first commit", func(st *server.Status) bool { return e2e.AllSlotsReady(st) && st.Committed > 0 })
	worker.Start("--worker", "two", e2e.AnyPostgresPort)
	worker.Await("its slots", func(st *server.Status) bool { return st.Ready && e2e.AllSlotsReady(st) })
	conn := worker.Session()
	worker.AwaitAnswer(conn, "SELECT status FROM tridentd.views WHERE name = 'counts'", "current")
	master.Succeeds("pause")
	b.Produce("t", "b")
	worker.AcceptsStaleness(conn, "3s")
	worker.AwaitAnswer(conn, countWords, "the pipeline is paused")
}
