package sqldiff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/plan/released"
	"github.com/tridentd/tridentd/spec"
)

// spellItems expands the abbreviations in the queries over lists.
var spellItems = strings.NewReplacer(
	"ITEMS", "jsonb_array_elements(doc -> 'items')", "QTY", "(e ->> 'qty')::int", "SKU", "(e ->> 'sku')::int")

// statelessListQueries read nothing but one row at a time.
var statelessListQueries = []string{
	"SELECT id, (SELECT sum(QTY) FROM ITEMS e) AS n FROM orders",
	"SELECT id, l.* FROM orders, LATERAL (SELECT count(*), avg((e ->> 'price')::numeric), min(e ->> 'sku') FROM ITEMS e) l",
	"SELECT id, l.* FROM orders, LATERAL (SELECT count(DISTINCT i), max(i), variance(i::float8) FROM unnest(ids) i) l",
	"SELECT id, (SELECT sum(QTY * (doc ->> 'rate')::float8) FILTER (WHERE SKU > 1) FROM ITEMS e) AS n FROM orders",
	"SELECT id, (SELECT jsonb_agg(e -> 'sku') FROM ITEMS e) AS skus FROM orders",
	"SELECT id, ARRAY(SELECT DISTINCT i FROM unnest(ids) i ORDER BY i DESC) AS sorted FROM orders",
	"SELECT id, (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY i) FROM unnest(ids) i) AS median FROM orders",
	"SELECT id FROM orders WHERE EXISTS (SELECT FROM ITEMS e WHERE e ->> 'sku' <> '0' AND 4 / SKU = 2)",
	"SELECT id FROM orders WHERE id NOT IN (SELECT unnest(ids))",
	"SELECT id, id IN (SELECT unnest(ids)) AS has, 3 > ALL (SELECT SKU FROM ITEMS e) AS low FROM orders",
	"SELECT id, doc ->> 'customer' AS c, QTY AS n FROM orders LEFT JOIN LATERAL ITEMS e ON true",
	"SELECT id, l.* FROM orders LEFT JOIN LATERAL (SELECT coalesce(i, -1) AS i, 1 AS one FROM unnest(ids) i) l ON true",
	"SELECT id, QTY AS n, p FROM orders LEFT JOIN ITEMS e ON true LEFT JOIN jsonb_array_elements(e -> 'parts') p ON true",
	"SELECT id, i, n FROM orders LEFT JOIN unnest(ids) WITH ORDINALITY u (i, n) ON i > 1 AND id <> 2",
	"SELECT id, (SELECT e -> 'qty' FROM ITEMS e ORDER BY SKU DESC, QTY LIMIT 1) AS n FROM orders",
	"SELECT id, l.* FROM orders, LATERAL (SELECT SKU AS k, sum(QTY) FROM ITEMS e GROUP BY 1 HAVING max(QTY) > 1) l",
	"SELECT id, l.* FROM orders, LATERAL (SELECT DISTINCT ON (SKU) e FROM ITEMS e ORDER BY SKU, QTY, e) l",
	"SELECT id, l.* FROM orders, LATERAL (SELECT rank() OVER (ORDER BY i), dense_rank() OVER (ORDER BY -i) FROM unnest(ids) i) l",
	"SELECT id, (SELECT sum(p::int * QTY) FROM ITEMS e, jsonb_array_elements_text(e -> 'parts') p) AS n FROM orders",
	"SELECT id, l.* FROM orders LEFT JOIN LATERAL (SELECT QTY, p FROM ITEMS e, jsonb_array_elements(e -> 'parts') p) l ON true",
	"SELECT id, (SELECT count(*) FROM unnest(ids) i WHERE i < (SELECT max(j) FROM unnest(ids) j)) AS n FROM orders",
	"SELECT id, (SELECT count(*) FROM (SELECT unnest(ids) UNION SELECT SKU FROM ITEMS e) u) AS n FROM orders",
	"SELECT id, (SELECT max(v) FROM (VALUES (id), (ids[1])) t (v)) AS n FROM orders",
	"SELECT id, CASE WHEN id <> 0 THEN (SELECT sum(i / id) FROM unnest(ids) i) END AS n FROM orders",
	"SELECT id, QTY * 100 / (SELECT sum(QTY) FROM ITEMS e) AS share FROM orders, ITEMS e",
	"SELECT id, doc -> 'items' -> i AS item FROM orders, generate_series(0, jsonb_array_length(doc -> 'items')) i",
	"SELECT id, ids[i] AS sku, cardinality(ids) FROM orders, generate_subscripts(ids, 1) i",
	"SELECT id, unnest(ids) AS i, ITEMS ->> 'qty' AS n FROM orders",
}

// statefulListQueries pass elements through operators.
var statefulListQueries = []string{
	"SELECT o.id, doc ->> 'customer' AS c, name FROM orders o, ITEMS e JOIN goods g ON g.id = SKU",
	"SELECT o.id, jsonb_array_length(doc -> 'items') AS n, name FROM orders o, goods g, ITEMS e WHERE g.id = SKU",
	"SELECT o.id, name FROM orders o LEFT JOIN ITEMS e ON true LEFT JOIN goods g ON g.id = SKU AND name <> doc ->> 'customer'",
	"SELECT g.id, coalesce(doc ->> 'customer', '?') AS c FROM goods g LEFT JOIN (orders CROSS JOIN ITEMS e) ON g.id = SKU",
	"SELECT o.id, ids[i + 1] AS next, name FROM orders o CROSS JOIN generate_subscripts(ids, 1) i JOIN goods g ON g.id = ids[i]",
	"SELECT doc ->> 'customer' AS c, sum(QTY * (doc ->> 'rate')::int) FROM orders, ITEMS e GROUP BY 1",
	"SELECT id, doc ->> 'customer' AS c, sum(QTY) FROM orders, ITEMS e GROUP BY id, doc",
	"SELECT id, doc, ids, count(name) FROM orders, ITEMS e JOIN goods g (k) ON k = SKU GROUP BY id, doc, ids",
	"SELECT doc, sum(QTY) FROM orders LEFT JOIN ITEMS e ON true GROUP BY doc",
	"SELECT DISTINCT ids FROM orders, unnest(ids) i WHERE i > 1",
	"SELECT i, count(DISTINCT ids) FROM orders, unnest(ids) i GROUP BY i",
	"SELECT DISTINCT ON (id) id, doc, QTY AS n FROM orders, ITEMS e ORDER BY id, QTY",
	"SELECT id, doc ->> 'customer' AS c, sum(QTY) OVER (PARTITION BY id) FROM orders, ITEMS e",
	"SELECT id, (SELECT max(name) FROM ITEMS e JOIN goods g ON g.id = SKU) AS name FROM orders",
	"SELECT id FROM orders WHERE NOT EXISTS (SELECT FROM goods g JOIN unnest(ids) i ON g.id = i)",
	"SELECT id, doc ->> 'customer' AS c, name FROM orders LEFT JOIN (ITEMS e JOIN goods g (k) ON k = SKU) ON true",
	"SELECT id, (SELECT name FROM unnest(ids) i JOIN goods g ON g.id = i ORDER BY name LIMIT 1) AS name FROM orders",
	"SELECT id, l.* FROM orders, LATERAL (SELECT sum(i) OVER (ORDER BY n) FROM unnest(ids) WITH ORDINALITY u (i, n)) l",
	"SELECT id, i FROM orders, unnest(ids) i WHERE i IN (SELECT SKU FROM ITEMS e)",
	"SELECT id, i FROM orders, unnest(ids) i WHERE EXISTS (SELECT FROM ITEMS e WHERE SKU = i)",
	"SELECT id, (SELECT count(*) FROM unnest(ids) i WHERE i IN (SELECT SKU FROM ITEMS e)) AS n FROM orders",
	"SELECT id, n, name FROM (SELECT id, unnest(ids) AS i, ITEMS ->> 'qty' AS n FROM orders) l JOIN goods g (k) ON k = i",
	"SELECT id, (SELECT count(*) FROM ITEMS e WHERE SKU IN (SELECT id FROM goods)) AS n FROM orders",
}

func planOverLists(t *testing.T, query string) *plan.Plan {
	t.Helper()
	const tables = `
CREATE TABLE orders (id int PRIMARY KEY, doc jsonb, ids int[]) WITH (connector = 'file', paths = 'o', format = 'json');
CREATE TABLE goods (id int PRIMARY KEY, name text) WITH (connector = 'file', paths = 'g', format = 'json');
CREATE MATERIALIZED VIEW names AS SELECT * FROM goods;
CREATE MATERIALIZED VIEW v AS `
	p, err := spec.Parse("p.sql", []byte(tables+spellItems.Replace(query)), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := released.Unwrap(p.Plan())
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func TestSubqueriesOfOneRowHaveNoState(t *testing.T) {
	want := len(planOverLists(t, "SELECT id FROM orders").Exchanges)
	for _, query := range statelessListQueries {
		if pl := planOverLists(t, query); len(pl.Exchanges) != want {
			t.Errorf("%s\n%s", query, strings.Join(pl.Lines, "\n"))
		}
	}
}

// bytesForOrder returns the size of all states after one order of n items.
func bytesForOrder(t *testing.T, pl *plan.Plan, n int) (size int) {
	t.Helper()
	var ids []int
	var items []row
	var goods []batch.Record
	for i := range n {
		ids = append(ids, i)
		items = append(items, row{"sku": i, "qty": i + 1, "price": 1.5, "parts": []int{i, 1}})
		goods = append(goods, batch.Record{Value: marshal(row{"id": i, "name": fmt.Sprint(i)})})
	}
	order := marshal(row{"id": 1, "ids": ids, "doc": row{"customer": "c", "rate": 2, "items": items}})
	script, err := scripted.NewScript(pl, "lists", nil, []scripted.Step{{Records: map[batch.Partition][]batch.Record{
		{Source: "orders", Topic: "orders"}: {{Value: order}},
		{Source: "goods", Topic: "goods"}:   goods,
	}}})
	if err != nil {
		t.Fatal(err)
	}
	db, err := scripted.OpenMemory(t.Context(), pl)
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	if err := script.Input().Run(t.Context(), script.Plan(pl), db, scripted.Circumstances{Procs: 1, Pending: 1}); err != nil {
		t.Fatal(err)
	}
	snap, err := db.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	defer snap.Close()
	schemas, err := snap.Schemas()
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range schemas {
		for r, err := range snap.Scan(t.Context(), s.Name, nil, nil) {
			if err != nil {
				t.Fatal(err)
			}
			size += len(r.Key) + len(r.Value)
		}
	}
	return size
}

func TestStatesAreLinearInTheList(t *testing.T) {
	for i, query := range statefulListQueries {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			pl := planOverLists(t, query)
			short, long := bytesForOrder(t, pl, 70), bytesForOrder(t, pl, 280)
			t.Logf("%d and %d bytes: %s", short, long, query)
			if short == 0 || long > 5*short {
				t.Errorf("the states grow faster than the list\n%s", strings.Join(pl.Lines, "\n"))
			}
		})
	}
}

// A copy of the list for each element would exceed the memory for one record, and stop the run.
func TestLongListsFitInOneRecord(t *testing.T) {
	for i, query := range statelessListQueries {
		t.Run(fmt.Sprint(i), func(t *testing.T) { bytesForOrder(t, planOverLists(t, query), 1500) })
	}
}

// A tuple for each element would exceed the memory for one record, and stop the run.
func TestLeftJoinWithLongSeriesFitsInOneRecord(t *testing.T) {
	const query = "SELECT count(*), sum(x) FROM orders LEFT JOIN LATERAL generate_series(1, id * 400000) x ON true"
	bytesForOrder(t, planOverLists(t, query), 1)
}

// The rate is not an array, so reading its elements would stop the run.
func TestListsOfRowsWithoutPartnerDoNotFail(t *testing.T) {
	const elements = "jsonb_array_elements(doc -> 'rate') e"
	for i, query := range []string{
		"SELECT o.id, e FROM orders o, goods g, " + elements,
		"SELECT o.id, e FROM goods g, orders o, " + elements,
		"SELECT o.id, e FROM orders o CROSS JOIN goods g LEFT JOIN " + elements + " ON true",
		"SELECT o.id, n FROM orders o, goods g, LATERAL (SELECT count(*) AS n FROM " + elements + ") l",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) { bytesForOrder(t, planOverLists(t, query+" WHERE g.id = 77"), 1) })
	}
}
