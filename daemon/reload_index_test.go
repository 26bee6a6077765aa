package daemon_test

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// readsByIndex checks the rows of a query, and that it uses an index.
func readsByIndex(j *e2e.Job, text string, want ...string) {
	j.T.Helper()
	j.Tells(j.Succeeds("query", "--sql", "EXPLAIN "+text), "by index")
	if _, rows, _ := strings.Cut(j.Succeeds("query", "--sql", text, "--format", "csv"), "\n"); rows != e2e.Lines(want...) {
		j.T.Errorf("%s gives\n%swant %q", text, rows, want)
	}
}

func TestAnIndexFollowsEditsOfTheFile(t *testing.T) {
	t.Parallel()
	const index, best = "CREATE INDEX best ON revenue (total DESC);", "SELECT shop, total FROM revenue ORDER BY total DESC LIMIT 5"
	j := e2e.ShopJob(t)
	stop := j.Start()
	j.AwaitNext(3)
	j.Removes(filepath.Join(j.Dir, "orders.jsonl")) // no edit needs the input

	j.Add(index)
	j.Tells(j.Succeeds("reload"), "index best on revenue: added")
	readsByIndex(j, best, "b,6", "a,4")

	j.Replace("sum(amount) AS", "sum(10 - amount) AS")
	j.Tells(j.Succeeds("reload"), "view revenue: changed")
	readsByIndex(j, best, "a,6", "b,4")

	j.Replace(index, "")
	j.Tells(j.Succeeds("reload"), "index best on revenue: removed")
	j.Put("orders2.jsonl", e2e.Lines(`{"id":3,"shop":"b","amount":1}`))
	j.AwaitState("revenue", "a,6", "b,13")
	stop()

	j.Add(index)
	j.Succeeds("migrate")
	readsByIndex(j, best, "b,13", "a,6")
	j.Start()
	j.Put("orders3.jsonl", e2e.Lines(`{"id":1,"shop":"c","amount":0}`))
	j.AwaitState("revenue", "b,13", "c,10")
	readsByIndex(j, best, "b,13", "c,10")
	j.Tells(j.Succeeds("replay", "--verify", "--min-batches", "1"), "equal")
}

// A part of the input has gone since the views have read it. Only one of them is rebuilt from the rest.
func TestAnIndexIsFilledFromTheRowsOfItsView(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW seen AS TABLE clicks;
		CREATE INDEX ON seen (page DESC);`+e2e.PagesView)
	j.Put("clicks1.jsonl", e2e.Lines(`{"page":"x"}`))
	j.Put("clicks2.jsonl", e2e.Lines(`{"page":"y"}`))
	stop := j.Start()
	j.AwaitNext(2)
	stop()

	j.Removes(filepath.Join(j.Dir, "clicks1.jsonl"))
	j.Add("CREATE INDEX ON pages (n);")
	j.Succeeds("migrate", "--rebuild", "seen", "--from-input")
	readsByIndex(j, "SELECT page FROM seen WHERE page > ''", "y")
	readsByIndex(j, "SELECT page FROM pages WHERE n = 1 ORDER BY page", "x", "y")
}
