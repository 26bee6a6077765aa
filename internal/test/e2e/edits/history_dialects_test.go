package edits

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	fileemitter "github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/window"
)

// dialect writes the pipeline of a chronicle in one language.
type dialect struct {
	name          string
	others        []string // the views beside revenue
	startMigrates bool
	newJob        func(*testing.T) *e2e.Job
	write         func(*chronicle)
}

// fill returns the texts of a chronicle's views, in which MIN stands for a number of units.
func (c *chronicle) fill(texts map[string]string, format string) (text string) {
	for _, view := range slices.Insert(othersIn(texts), 0, "revenue") {
		if least, exists := c.views[view]; exists {
			text += fmt.Sprintf(format, view, strings.ReplaceAll(texts[view], "MIN", fmt.Sprint(least)))
		}
	}
	return text
}

func othersIn(texts map[string]string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(texts)), func(view string) bool { return view == "revenue" })
}

var sqlViews = map[string]string{
	"revenue": "SELECT customer, sum(units) AS total FROM orders GROUP BY customer",
	"large":   "SELECT count(*) AS n FROM revenue WHERE total > 5 + MIN",
	"best":    "SELECT customer, total + MIN AS total FROM revenue ORDER BY total DESC, customer LIMIT 2",
	"hourly": "SELECT window_start, count(DISTINCT customer) AS n FROM orders, tumble(at, interval '1 hour') " +
		"WHERE units > MIN GROUP BY window_start",
	"weighed": "SELECT item, total * weight AS mass FROM items " +
		"JOIN (SELECT item, sum(units) AS total FROM orders WHERE units > MIN GROUP BY item) sold USING (item)",
	"heavy": "SELECT item, weight FROM items WHERE weight > MIN",
	"pairs": "SELECT a.customer, count(*) AS n FROM orders a JOIN orders b ON a.customer = b.customer " +
		"AND b.at BETWEEN a.at AND a.at + interval '30 minutes' WHERE a.units > MIN GROUP BY a.customer",
}

var sqlDialect = dialect{
	name: "sql", others: othersIn(sqlViews), startMigrates: true,
	newJob: func(t *testing.T) *e2e.Job { return e2e.SQLJob(t, "") },
	write: func(c *chronicle) {
		c.Put("shop.sql", `SET migration.auto = true;
SET ledger.changes = '`+either(c.keeps, "keep", "digests")+`';
CREATE TABLE orders (customer text, units int, item int, at timestamptz) WITH (connector = 'file', paths = 'orders.jsonl',
  format = 'json', event_time = 'at', lateness = '0s', on_bad_record = 'fail_view');
CREATE TABLE items (item int PRIMARY KEY, weight int) WITH (connector = 'file', paths = 'items.jsonl', format = 'json');
`+c.fill(sqlViews, "CREATE MATERIALIZED VIEW %s AS %s;\n"))
	},
}

var yamlViews = map[string]string{
	"revenue": "{from: orders, steps: [{group_by: [customer]}, {aggregate: {total: sum(units)}}]}",
	"large":   "{from: revenue, steps: [{filter: total > 5 + MIN}, {aggregate: {n: count()}}]}",
	"hourly":  "{from: orders, steps: [{filter: units > MIN}, {window: {tumbling: 1h}}, {aggregate: {n: count()}}]}",
	"visits": "{from: orders, steps: [{filter: units > MIN}, {group_by: [customer]}, {window: {session: 15m}}, " +
		"{aggregate: {n: count()}}]}",
	"weighed": "{from: orders, steps: [{filter: units > MIN}, {lookup: {state: weights, key: item, as: w}}, " +
		"{aggregate: {mass: sum(units * w.weight)}}]}",
}

var yamlDialect = dialect{
	name: "yaml", others: othersIn(yamlViews),
	newJob: func(t *testing.T) *e2e.Job { return e2e.NewJob(t, nil, "pipeline: shop\n") },
	write: func(c *chronicle) {
		_, looksUp := c.views["weighed"]
		const table = "states: {weights: {static: {file: {paths: [weights.csv]}, decode: csv, types: {item: int, weight: int}, key: item}}}\n"
		c.Rewrite(nil, `pipeline: shop
ledger: {changes: `+either(c.keeps, "keep", "digests")+`}
sources:
  orders:
    file: {paths: [orders.jsonl]}
    decode: json
    types: {customer: string, units: int, item: int, at: timestamp}
    time: {field: at, lateness: 0s}
`+either(looksUp, table, "")+"streams:\n"+c.fill(yamlViews, "  %s: %s\n"))
	},
}

var goDialect = dialect{
	name: "go", others: []string{"hourly", "large", "sold"},
	newJob: func(t *testing.T) *e2e.Job {
		j := e2e.GoJob(t, engine.New("shop"))
		j.Dir = t.TempDir()
		return j
	},
	write: func(c *chronicle) {
		p := engine.New("shop", engine.WithLedger(engine.Ledger{KeepChanges: c.keeps}))
		source := fileemitter.Paths(filepath.Join(c.Dir, "orders.jsonl"))
		orders := engine.From(p, "orders", source, codec.StdJSON[order]()).EventTime(func(o order) time.Time { return o.At }, 0)
		units := agg.SumOf("total", func(o order) int { return o.Units })
		customer := func(o order) string { return o.Customer }
		revenue := engine.Aggregate(engine.GroupBy(orders, customer, "customer"), "revenue", units)
		counted := func(name string, least int) engine.Stream[order] {
			return orders.Filter(func(o order) bool { return o.Units > least }).Name(name).Version(fmt.Sprint(least))
		}
		if least, ok := c.views["hourly"]; ok {
			hours := engine.GroupByWindow(counted("timed", least), window.Tumbling(time.Hour), customer, "customer")
			engine.Aggregate(hours, "hourly", units)
		}
		if least, ok := c.views["large"]; ok {
			type total = engine.Result[string, int64]
			large := engine.Updates[int64](revenue).Filter(func(r total) bool { return r.Value > int64(least) })
			large = large.Name("totals").Version(fmt.Sprint(least))
			engine.Aggregate(engine.GroupBy(large, func(r total) string { return r.Key }, "customer"), "large", agg.Count[total]("n"))
		}
		if least, ok := c.views["sold"]; ok {
			engine.Aggregate(engine.GroupBy(counted("items", least), func(o order) int { return o.Item }, "item"), "sold", units)
		}
		c.Pipelines = []*engine.Pipeline{p}
	},
}
