package keys_test

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/window"
)

const byCustomer = "customer=" + whale

const skewedOrdersInSQL = `CREATE TABLE orders (id bigint, customer text, shop int, at timestamptz)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json', event_time = 'at', lateness = '1h');
`

func TestOperatorsOfSQL(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, skewedOrdersInSQL+`
CREATE TABLE latest (id bigint PRIMARY KEY, customer text, at timestamptz)
  WITH (connector = 'file', paths = 'orders.jsonl', format = 'json');
CREATE TABLE people (name text PRIMARY KEY, at timestamptz)
  WITH (connector = 'file', paths = 'people.jsonl', format = 'json', event_time = 'at', lateness = '0s', history = '1d');
CREATE TABLE visits (name text, at timestamptz)
  WITH (connector = 'file', paths = 'people.jsonl', format = 'json', event_time = 'at', lateness = '0s');
CREATE MATERIALIZED VIEW counts AS SELECT customer, count(*) FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW shops AS SELECT upper(customer) AS who, count(DISTINCT shop) FROM orders GROUP BY who;
CREATE MATERIALIZED VIEW newest AS SELECT customer, max(at) FROM latest GROUP BY customer;
CREATE MATERIALIZED VIEW hops AS
  SELECT window_start, customer, count(*) FROM orders, hop(at, interval '1 minute', interval '3 minutes') GROUP BY 1, 2;
CREATE MATERIALIZED VIEW sessions AS
  SELECT customer, began, count(*)
  FROM (SELECT *, session_start(at, interval '1 minute') OVER (PARTITION BY customer) AS began FROM orders) s GROUP BY 1, 2;
CREATE MATERIALIZED VIEW joined AS SELECT id, p.at FROM latest JOIN people p ON name = customer;
CREATE MATERIALIZED VIEW near AS
  SELECT id FROM orders o JOIN visits v ON name = customer AND v.at BETWEEN o.at AND o.at + interval '1 minute';
CREATE MATERIALIZED VIEW found AS SELECT id, p.at FROM orders JOIN people FOR SYSTEM_TIME AS OF proctime() p ON name = customer;
CREATE MATERIALIZED VIEW dated AS SELECT id, p.at FROM orders o JOIN people FOR SYSTEM_TIME AS OF o.at p ON name = customer;
CREATE MATERIALIZED VIEW seen AS SELECT DISTINCT customer FROM orders;
CREATE MATERIALIZED VIEW running AS SELECT id, sum(shop) OVER (PARTITION BY customer ORDER BY id ROWS 2 PRECEDING) FROM orders;
CREATE MATERIALIZED VIEW best AS
  SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY customer ORDER BY id) AS n FROM orders) ranked WHERE n <= 2;

-- None of these has a hot key.
CREATE MATERIALIZED VIEW total AS SELECT count(*) FROM orders;
CREATE MATERIALIZED VIEW by_shop AS SELECT shop, count(*) FROM orders GROUP BY shop;
CREATE MATERIALIZED VIEW by_year AS SELECT date_trunc('year', at), max(id) FROM latest GROUP BY 1;
CREATE MATERIALIZED VIEW by_minute AS SELECT window_start, count(*) FROM orders, tumble(at, interval '1 minute') GROUP BY 1;
CREATE MATERIALIZED VIEW rolled AS SELECT id, count(*) FROM orders GROUP BY ROLLUP (id);
CREATE MATERIALIZED VIEW top AS SELECT id FROM orders ORDER BY id LIMIT 3;
CREATE MATERIALIZED VIEW above AS SELECT id FROM latest WHERE id > (SELECT avg(id) FROM latest);
CREATE MATERIALIZED VIEW parts AS SELECT id, id::float8 / sum(id) OVER () AS part FROM latest;
CREATE MATERIALIZED VIEW crossed AS SELECT id, name FROM latest, people;
CREATE MATERIALIZED VIEW absent AS SELECT id FROM latest WHERE id::text NOT IN (SELECT name FROM people);
CREATE MATERIALIZED VIEW listed AS SELECT customer FROM orders;
`)
	j.Put("people.jsonl", "")
	wantHotKeys(t, runOrders(j, 2), byPurpose, map[string]string{
		"view counts: GROUP BY":                  byCustomer,
		"view shops: GROUP BY":                   "who=WHALE@EXAMPLE.COM",
		"view newest: GROUP BY":                  byCustomer,
		"view hops: GROUP BY":                    byCustomer,
		"view sessions: GROUP BY":                byCustomer,
		"view joined: join of latest and people": byCustomer,
		"view near: join of orders and visits":   byCustomer,
		"view found: lookup":                     "name=" + whale,
		"view dated: lookup by time":             "name=" + whale,
		"view seen: DISTINCT":                    byCustomer,
		"view running: window function":          byCustomer,
		"view best: ranking":                     byCustomer,
	})
}

func TestValuesAreShownAsInAQuery(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, skewedOrdersInSQL+`CREATE MATERIALIZED VIEW typed AS
  SELECT customer, at::date AS day, (length(customer) / 10)::numeric(6,2) AS price, nullif(id, id) AS nothing,
    id >= 0 AS known, ARRAY[customer] AS list, repeat(customer, 100) AS long, count(*)
  FROM orders GROUP BY 1, 2, 3, 4, 5, 6, 7;`)
	long := (whale + whale + whale + whale + whale + whale)[:100]
	wantHotKeys(t, runOrders(j, 1), byPurpose, map[string]string{
		"view typed: GROUP BY": byCustomer + " day=2020-09-13 price=1.00 nothing=<null> known=t list=… long=" + long + "…",
	})
}

func TestUnnamedDateKeepsItsDay(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, "SET timezone = 'America/New_York';\n"+skewedOrdersInSQL+
		"CREATE MATERIALIZED VIEW due AS SELECT count(*) FROM orders GROUP BY customer, at::date + 1;")
	wantHotKeys(t, runOrders(j, 1), byPurpose, map[string]string{
		"view due: GROUP BY": byCustomer + " ?column?=2020-09-14 00:00:00+00",
	})
}

func TestOperatorsOfYAML(t *testing.T) {
	t.Parallel()
	j := e2e.NewJob(t, nil, `pipeline: shop
sources:
  orders:
    file: {paths: [orders.jsonl]}
    decode: json
    types: {id: int, shop: int, at: timestamp}
    time: {field: at, lateness: 1h}
states:
  people: {latest: {from: orders, key: [customer]}}
streams:
  counts: {from: orders, steps: [{group_by: [customer]}, {aggregate: {n: count()}}]}
  sessions: {from: orders, steps: [{window: {session: 1m}}, {group_by: [customer]}, {aggregate: {n: count()}}]}
  minutes: {from: orders, steps: [{window: {tumbling: 1m}}, {group_by: [customer]}, {aggregate: {n: count()}}]}
  firsts: {from: orders, steps: [{dedup: {by: [customer]}}, {aggregate: {n: count()}}]}
  best: {from: orders, steps: [{top_n: {rows: 2, by: [id], per: [customer]}}, {aggregate: {n: count()}}]}
  running: {from: orders, steps: [{over: {set: {s: sum(id)}, per: [customer], rows: 2}}, {aggregate: {n: sum(s)}}]}
  found: {from: orders, steps: [{lookup: {state: people, key: customer, as: p}}, {aggregate: {n: sum(p.id)}}]}
  unmatched:
    from: orders
    steps: [{join: {with: orders, kind: anti, on: {customer: customer}, within: 1s}}, {aggregate: {n: count()}}]
  shops: {from: orders, steps: [{group_by: [shop]}, {aggregate: {n: count()}}]}
`)
	want := map[string]string{}
	for _, name := range []string{"people", "counts", "sessions", "minutes", "firsts.1", "best.1", "running.1", "found.1", "unmatched.1"} {
		want[name] = byCustomer
	}
	wantHotKeys(t, runOrders(j, 1), byName, want)
}

func TestOperatorsOfGo(t *testing.T) {
	t.Parallel()
	p := engine.New("shop")
	j := e2e.GoJob(t, p)
	j.Dir = t.TempDir()
	customer := func(o skewedOrder) string { return o.Customer }
	id := func(o skewedOrder) int64 { return o.ID }
	at := func(o skewedOrder) time.Time { return o.At }
	left := func(a, _ skewedOrder) skewedOrder { return a }
	found := func(o skewedOrder, _ *skewedOrder) skewedOrder { return o }
	ignore := func(*engine.Keyed[string, int64, skewedOrder], skewedOrder) error { return nil }
	count := agg.Count[skewedOrder]("n")
	minutes := window.Sliding(3*time.Minute, time.Minute)

	all := engine.From(p, "orders", file.Paths(filepath.Join(j.Dir, "orders.jsonl")), codec.JSON[skewedOrder]()).EventTime(at, time.Hour)
	none := all.Filter(func(skewedOrder) bool { return false })
	grouped := engine.GroupBy(all, customer, "customer")
	rows := engine.FromTable(engine.Latest(all, "by_id", id))
	groupedRows := engine.GroupRows(rows, customer, "customer")
	people := engine.Latest(all, "people", customer, "customer").History(time.Hour)
	use := func(s engine.Stream[skewedOrder], name string) { // a global aggregate has no hot key
		engine.Aggregate(engine.GroupBy(s, func(skewedOrder) string { return "all" }), name+"_count", count)
	}

	engine.Aggregate(grouped, "counts", count)
	engine.BatchAggregate[int64](grouped, "in_batch", count)
	engine.Aggregate(engine.GroupByWindow(all, window.Tumbling(time.Minute), customer, "customer"), "minutes", count)
	engine.Aggregate(engine.GroupByWindow(all, minutes, customer, "customer"), "hops", count)
	engine.Aggregate(engine.GroupByWindow(all, window.Session(time.Minute), customer, "customer"), "sessions", count)
	engine.UpdateByKey(grouped, "updated", ignore)
	engine.UpdateInTimeOrder(grouped, "in_order", ignore)
	engine.Over[int64](grouped, "running", engine.Frame{Rows: 2}, engine.Sum("sum", id))
	use(engine.Dedup(all, "firsts", customer), "firsts")
	use(engine.Join(all, none, time.Second, customer, customer, left).Name("near"), "near")
	use(engine.BatchJoin(all, none, customer, customer, left).Name("at_once"), "at_once")
	use(engine.BatchLimitBy(grouped, orders).Name("limited"), "limited")
	use(engine.Lookup(all, people, customer, found).Name("found"), "found")
	use(engine.LookupAsOf(all, people, "dated", customer, found), "dated")
	ask := func(context.Context, []string) (map[string]skewedOrder, error) { return map[string]skewedOrder{}, nil }
	use(engine.Call(all, "asked", customer, ask, found), "asked")

	engine.AggregateRows(groupedRows, "sums", engine.Sum("sum", id))
	engine.AggregateWindows(groupedRows, "row_hops", engine.WindowsBy(at, minutes), engine.Sum("sum", id))
	engine.TopN(groupedRows, "best", 2, engine.Descending(id))
	engine.OverRows[int64](groupedRows, "rows_running", engine.Ascending(id), engine.Frame{Rows: 2}, engine.Sum("sum", id))
	engine.JoinRows(rows, engine.Inserts(none), "pairs", customer, customer, left)
	engine.LookupRowsAsOf(rows, people, "rows_dated", customer, at, time.Hour, found)
	engine.TopN(engine.AllRows(rows), "overall", 2, engine.Descending(id))

	want := map[string]string{}
	for _, name := range []string{
		"people", "counts", "in_batch", "minutes", "hops", "sessions", "updated", "in_order", "running", "limited", "found",
		"dated", "sums", "row_hops", "best", "rows_running", "rows_dated",
	} {
		want[name] = byCustomer
	}
	for _, name := range []string{"firsts", "near", "at_once", "asked", "pairs"} {
		want[name] = "key=" + whale
	}
	wantHotKeys(t, runOrders(j, 1), byName, want)
}
