package daemon_test

import (
	"path/filepath"
	"strings"
	"testing"
)

// readsByIndex checks the rows of a query, and that it uses an index.
func (j *job) readsByIndex(text string, want ...string) {
	j.t.Helper()
	j.tells(j.succeeds("query", "--sql", "EXPLAIN "+text), "by index")
	if _, rows, _ := strings.Cut(j.succeeds("query", "--sql", text, "--format", "csv"), "\n"); rows != lines(want...) {
		j.t.Errorf("%s gives\n%swant %q", text, rows, want)
	}
}

func TestAnIndexFollowsEditsOfTheFile(t *testing.T) {
	t.Parallel()
	const index, best = "CREATE INDEX best ON revenue (total DESC);", "SELECT shop, total FROM revenue ORDER BY total DESC LIMIT 5"
	j := shopJob(t)
	stop := j.start()
	j.awaitNext(3)
	j.removes(filepath.Join(j.dir, "orders.jsonl")) // no edit needs the input

	j.add(index)
	j.tells(j.succeeds("reload"), "index best on revenue: added")
	j.readsByIndex(best, "b,6", "a,4")

	j.replace("sum(amount) AS", "sum(10 - amount) AS")
	j.tells(j.succeeds("reload"), "view revenue: changed")
	j.readsByIndex(best, "a,6", "b,4")

	j.replace(index, "")
	j.tells(j.succeeds("reload"), "index best on revenue: removed")
	j.put("orders2.jsonl", lines(`{"id":3,"shop":"b","amount":1}`))
	j.awaitState("revenue", "a,6", "b,13")
	stop()

	j.add(index)
	j.succeeds("migrate")
	j.readsByIndex(best, "b,13", "a,6")
	j.start()
	j.put("orders3.jsonl", lines(`{"id":1,"shop":"c","amount":0}`))
	j.awaitState("revenue", "b,13", "c,10")
	j.readsByIndex(best, "b,13", "c,10")
	j.tells(j.succeeds("replay", "--verify", "--min-batches", "1"), "equal")
}

// A part of the input has gone since the views have read it. Only one of them is rebuilt from the rest.
func TestAnIndexIsFilledFromTheRowsOfItsView(t *testing.T) {
	t.Parallel()
	j := sqlJob(t, `CREATE TABLE clicks (page text) WITH (connector = 'file', paths = 'clicks*.jsonl', format = 'json');
		CREATE MATERIALIZED VIEW seen AS TABLE clicks;
		CREATE INDEX ON seen (page DESC);`+pagesView)
	j.put("clicks1.jsonl", lines(`{"page":"x"}`))
	j.put("clicks2.jsonl", lines(`{"page":"y"}`))
	stop := j.start()
	j.awaitNext(2)
	stop()

	j.removes(filepath.Join(j.dir, "clicks1.jsonl"))
	j.add("CREATE INDEX ON pages (n);")
	j.succeeds("migrate", "--rebuild", "seen", "--from-input")
	j.readsByIndex("SELECT page FROM seen WHERE page > ''", "y")
	j.readsByIndex("SELECT page FROM pages WHERE n = 1 ORDER BY page", "x", "y")
}
