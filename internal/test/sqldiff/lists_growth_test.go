package sqldiff

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/operate/scripted"
	"github.com/tridentd/tridentd/internal/plan"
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
	"SELECT id, doc #>> ARRAY['items', i::text, 'qty'] AS n FROM orders, generate_series(-1, cardinality(ids)) i",
	"SELECT id, (string_to_array(doc::text, '{'))[i] LIKE '%sku%' AS has FROM orders, generate_subscripts(ids, 1) i",
	"SELECT id, doc - 'rate' - 'items' AS head, (doc - 'rate') ->> 'customer' AS c, QTY AS n FROM orders, ITEMS e",
	"SELECT id, ids[i] AS sku, cardinality(ids) FROM orders, generate_subscripts(ids, 1) i",
	"SELECT id, unnest(ids) AS i, ITEMS ->> 'qty' AS n FROM orders",
	"SELECT id, i, QTY AS n FROM orders, unnest(ids) i, ITEMS e WHERE i = SKU",
	"SELECT id, i, e FROM orders, ITEMS e JOIN unnest(ids) i ON i = SKU AND i + 1 = QTY",
	"SELECT id, n, i, e FROM orders, unnest(ids) WITH ORDINALITY u (i, n) JOIN ITEMS WITH ORDINALITY w (e, n) USING (n)",
	"SELECT id, (SELECT sum(i * QTY) FROM unnest(ids) i JOIN ITEMS e ON i = SKU) AS n FROM orders",
	"SELECT id, i, j, e FROM orders LEFT JOIN unnest(ids) i ON true, unnest(ids) j, ITEMS e WHERE j = i + 1 AND SKU = j",
	"SELECT id, e, f FROM orders, ITEMS e, ITEMS f WHERE e -> 'sku' = f -> 'qty'",
	"SELECT id, i, r.* FROM orders, unnest(ids) i, jsonb_to_recordset(doc -> 'items') r (sku numeric, qty int) WHERE sku = i * 1.0",
	"SELECT id, i, j FROM orders, generate_subscripts(ids, 1) i, generate_subscripts(ids, 1) j WHERE ids[i] = ids[j]",
	"SELECT id, k, doc ->> 'customer' AS c, jsonb_array_length(doc -> 'items') AS n FROM " + bothLists("UNION ALL"),
}

// bothLists returns a subquery in which the elements of two lists have their whole document.
func bothLists(operation string) string {
	return "(SELECT id, doc, SKU AS k FROM orders, ITEMS e " + operation + " SELECT id, doc, i + 1 FROM orders, unnest(ids) i) u"
}

// statefulListQueries pass elements through operators.
var statefulListQueries = []string{
	"SELECT o.id, doc ->> 'customer' AS c, name FROM orders o, ITEMS e JOIN goods g ON g.id = SKU",
	"SELECT o.id, doc - 'rate' - 'items' AS head, name FROM orders o, ITEMS e JOIN goods g ON g.id = SKU",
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
	"SELECT id, i, e FROM orders, unnest(ids) i LEFT JOIN ITEMS e ON i = SKU",
	"SELECT o.id, e, name FROM orders o, unnest(ids) i, ITEMS e, goods g WHERE i = SKU AND g.id = QTY",
	"SELECT u.id, doc ->> 'customer' AS c, name FROM " + bothLists("UNION ALL") + " JOIN goods g ON g.id = k",
	"SELECT jsonb_array_length(doc -> 'items') AS n, name FROM " + bothLists("UNION ALL") + " JOIN goods g ON g.id = k",
	"SELECT doc, sum(k) FROM " + bothLists("UNION ALL") + " GROUP BY doc",
	"SELECT id, k, doc ->> 'customer' AS c FROM " + bothLists("UNION"),
	"SELECT id, k FROM " + bothLists("EXCEPT"),
}

// itemsView has a row for each element, which the itemsViewQueries join to its document again.
const itemsView = "SELECT id, SKU AS k FROM orders, ITEMS e"

var itemsViewQueries = []string{
	"SELECT o.id, doc ->> 'customer' AS c, name FROM items JOIN orders o USING (id) JOIN goods g ON g.id = k",
	"SELECT jsonb_array_length(doc -> 'items') AS n, name FROM orders LEFT JOIN items USING (id) LEFT JOIN goods g ON g.id = k",
	"SELECT (SELECT sum(QTY) FROM ITEMS e) AS n, name FROM items JOIN orders USING (id) LEFT JOIN goods g ON g.id = k",
	"SELECT doc - 'items' AS head, doc ? 'rate' AS has, name FROM items JOIN orders USING (id) LEFT JOIN goods g ON g.id = k",
	"SELECT ids[1] AS i, (doc ->> 'rate')::int AS r, rank() OVER (ORDER BY k) FROM items LEFT JOIN orders USING (id)",
}

// planOverLists compiles a query after some statements.
func planOverLists(t *testing.T, query string, statements ...string) *plan.Plan {
	t.Helper()
	const tables = `
CREATE TABLE orders (id int PRIMARY KEY, doc jsonb, ids int[]) WITH (connector = 'file', paths = 'o', format = 'json');
CREATE TABLE goods (id int PRIMARY KEY, name text) WITH (connector = 'file', paths = 'g', format = 'json');
CREATE MATERIALIZED VIEW names AS SELECT * FROM goods;`
	views := strings.Join(append(statements, "CREATE MATERIALIZED VIEW v AS "+query), ";")
	p, err := spec.Parse("p.sql", []byte(tables+spellItems.Replace(views)), spec.Options{})
	if err != nil {
		t.Fatal(err)
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	return pl
}

func TestSubqueriesOfOneRowHaveNoState(t *testing.T) {
	t.Parallel()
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

func requireLinearStates(t *testing.T, query string, statements ...string) {
	t.Helper()
	pl := planOverLists(t, query, statements...)
	short, long := bytesForOrder(t, pl, 70), bytesForOrder(t, pl, 280)
	t.Logf("%d and %d bytes: %s", short, long, query)
	if short == 0 || long > 5*short {
		t.Errorf("the states grow faster than the list\n%s", strings.Join(pl.Lines, "\n"))
	}
}

func TestStatesAreLinearInTheList(t *testing.T) {
	t.Parallel()
	for i, query := range statefulListQueries {
		t.Run(fmt.Sprint(i), func(t *testing.T) { requireLinearStates(t, query) })
	}
}

func TestStatesAreLinearInTheListOfAView(t *testing.T) {
	t.Parallel()
	for i, query := range itemsViewQueries {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			requireLinearStates(t, query, "CREATE VIEW items AS "+itemsView)
			requireLinearStates(t, query, "CREATE MATERIALIZED VIEW items AS "+itemsView)
			requireLinearStates(t, query, "CREATE MATERIALIZED VIEW below AS "+itemsView, "CREATE MATERIALIZED VIEW items AS TABLE below")
			requireLinearStates(t, "WITH items AS MATERIALIZED ("+itemsView+") "+query)
		})
	}
}

// A copy of the list for each element would exceed the memory for one record, and stop the run.
func TestLongListsFitInOneRecord(t *testing.T) {
	t.Parallel()
	for i, query := range statelessListQueries {
		t.Run(fmt.Sprint(i), func(t *testing.T) { bytesForOrder(t, planOverLists(t, query), 1500) })
	}
}

// Computing the document's key for each element would exceed the memory for one record, and stop the run.
func TestUnionOfLongListsFitsInOneRecord(t *testing.T) {
	bytesForOrder(t, planOverLists(t, "SELECT k, doc ->> 'customer' AS c FROM "+bothLists("UNION")), 1500)
}

// A tuple for each element would exceed the memory for one record, and stop the run.
func TestLeftJoinWithLongSeriesFitsInOneRecord(t *testing.T) {
	t.Parallel()
	const query = "SELECT count(*), sum(x) FROM orders LEFT JOIN LATERAL generate_series(1, id * 400000) x ON true"
	bytesForOrder(t, planOverLists(t, query), 1)
}

// The rate is not an array, so reading its elements would stop the run.
func TestListsOfRowsWithoutPartnerDoNotFail(t *testing.T) {
	t.Parallel()
	const elements = "jsonb_array_elements(doc -> 'rate') e"
	for i, query := range []string{
		"SELECT o.id, e FROM orders o, goods g, " + elements,
		"SELECT o.id, e FROM goods g, orders o, " + elements,
		"SELECT o.id, e FROM orders o CROSS JOIN goods g LEFT JOIN " + elements + " ON true",
		"SELECT o.id, e FROM orders o, " + elements + " JOIN goods g ON g.id = SKU",
		"SELECT o.id, n FROM orders o, goods g, LATERAL (SELECT count(*) AS n FROM " + elements + ") l",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) { bytesForOrder(t, planOverLists(t, query+" WHERE g.id = 77"), 1) })
	}
}

// Neither a list without elements to pair it with nor a key that another condition excludes may stop the run.
func TestIndexOfListDoesNotFail(t *testing.T) {
	for i, query := range []string{
		"SELECT i FROM orders, unnest(ids[5:]) i, jsonb_array_elements(doc -> 'rate') e WHERE i = SKU",
		"SELECT i FROM orders, unnest(ids) i, unnest(ids) j WHERE j <> 0 AND i = 2 / j",
		"SELECT i FROM orders, unnest(ids) i, unnest(ids[5:]) j WHERE 2 / i = j",
	} {
		t.Run(fmt.Sprint(i), func(t *testing.T) { bytesForOrder(t, planOverLists(t, query), 3) })
	}
}
