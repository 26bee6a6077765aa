package sqldiff

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/plan"
)

const twoValuesOfC = "ALTER TABLE t SET (estimated_rows = 9000, estimated_distinct.c = 2, estimated_distinct.a = 9000);"

// costlyQueries have their costly step in the second line. Each of remedies follows a part of the advice.
var costlyQueries = []struct {
	hints, query, advice string
	remedies             []string
}{
	{query: "SELECT x.id, y.a FROM t x,\n t y", advice: "only one row", remedies: []string{
		"SELECT x.id, y.a FROM t x, t y WHERE y.a = x.b",
		"SELECT x.id, y.a FROM t x, t y WHERE y.id = 1",
		"SELECT x.id, y.a FROM t x, (SELECT a FROM t WHERE b = 7 LIMIT 1) y",
	}},
	{query: "SELECT x.id FROM t x\n JOIN t y ON y.note = ANY (string_to_array(x.note, ','))", advice: "repeat", remedies: []string{
		"SELECT x.id FROM t x CROSS JOIN unnest(string_to_array(x.note, ',')) part JOIN t y ON y.note = part",
		"SELECT x.id FROM t x, unnest(string_to_array(x.note, ',')) part JOIN t y ON y.note = part",
		"SELECT x.id FROM t x, unnest(ARRAY[x.a]) part JOIN t y ON y.id = part LEFT JOIN t z ON z.id = y.b",
		`SELECT x.id FROM t x CROSS JOIN LATERAL (SELECT DISTINCT unnest(string_to_array(x.note, ','))) e (part)
			JOIN t y ON y.note = part`,
	}},
	{query: "SELECT x.id FROM t x, unnest(ARRAY[x.a + 1 / (x.id + 9)]) part\n JOIN t y ON y.id = part", advice: "CROSS JOIN", remedies: []string{
		"SELECT x.id FROM t x CROSS JOIN unnest(ARRAY[x.a + 1 / (x.id + 9)]) part JOIN t y ON y.id = part",
	}},
	{query: "SELECT x.id FROM t x\n LEFT JOIN t y ON x.note LIKE y.note || '%'", advice: "prefix", remedies: []string{
		"SELECT x.id FROM t x CROSS JOIN generate_series(1, length(x.note)) n JOIN t y ON y.note = left(x.note, n)",
	}},
	{
		query:  "WITH d AS (SELECT id, jsonb_build_object('k', a) AS j FROM t) SELECT x.id FROM d x\n JOIN d y ON x.j @> y.j",
		advice: "document", remedies: []string{
			`WITH d AS (SELECT id, e.* FROM t, jsonb_each(jsonb_build_object('k', a)) e)
			SELECT x.id FROM d x JOIN d y USING (key, value)`,
		},
	},
	{query: "SELECT x.id FROM t x\n JOIN t y ON y.c = x.c AND abs(x.a::float - y.a) <= 2", advice: "BETWEEN", remedies: []string{
		"SELECT x.id FROM t x JOIN t y ON y.c = x.c AND y.a BETWEEN x.a::float - 2 AND x.a::float + 2",
	}},
	{query: "SELECT x.id, count(*) FROM t x\n JOIN t y ON y.a >= x.a GROUP BY 1", advice: "both ends", remedies: []string{
		"SELECT x.id, count(*) FROM t x JOIN t y ON y.a >= x.a AND y.a < x.a + 5 GROUP BY 1",
		"SELECT id, count(*) OVER (ORDER BY a DESC) FROM t",
	}},
	{
		query:  "SELECT x.id, y.b FROM t x,\n LATERAL (SELECT b FROM t WHERE a > x.a ORDER BY abs(a - x.a) LIMIT 1) y",
		advice: "nearest", remedies: []string{
			"SELECT x.id, y.b FROM t x, LATERAL (SELECT b FROM t WHERE a > x.a ORDER BY a LIMIT 1) y",
		},
	},
	{hints: twoValuesOfC, query: "SELECT x.id, max(y.a) FROM t x\n JOIN t y USING (c) GROUP BY 1", advice: "group one side", remedies: []string{
		"SELECT x.id, max(y.a) FROM t x JOIN t y USING (c, a) GROUP BY 1",
		"SELECT x.id, y.max FROM t x JOIN (SELECT c, max(a) FROM t GROUP BY c) y USING (c)",
	}},
	{
		query: `SELECT p.id, count(DISTINCT x.a) AS n, count(DISTINCT y.b) FROM t p LEFT JOIN t x ON x.c = p.id
			LEFT JOIN t y ON y.c = p.id GROUP BY 1`,
		advice: "its own subquery", remedies: []string{
			`SELECT id, (SELECT count(DISTINCT a) FROM t WHERE c = p.id) AS n, (SELECT count(DISTINCT b) FROM t WHERE c = p.id) FROM t p`,
		},
	},
	{query: "SELECT id,\n sum(a) OVER (ORDER BY id ROWS BETWEEN 1 PRECEDING AND 1 FOLLOWING)\n FROM t", advice: "lag and lead", remedies: []string{
		"SELECT id, lag(a, 1, 0) OVER w + a + lead(a, 1, 0) OVER w AS sum FROM t WINDOW w AS (ORDER BY id)",
		`SELECT id, sum(a) OVER (w ROWS 1 PRECEDING) + sum(a) OVER (w ROWS BETWEEN CURRENT ROW AND 1 FOLLOWING) - a AS sum
			FROM t WINDOW w AS (ORDER BY id)`,
	}},
	{
		query:  "SELECT id,\n sum(a) OVER (ORDER BY id RANGE BETWEEN 2 PRECEDING AND UNBOUNDED FOLLOWING)\n FROM t",
		advice: "limit the frame", remedies: []string{
			"SELECT id, sum(a) OVER (ORDER BY id RANGE BETWEEN 2 PRECEDING AND 2 FOLLOWING) FROM t",
			"SELECT id, sum(a) OVER (ORDER BY id RANGE BETWEEN CURRENT ROW AND UNBOUNDED FOLLOWING) FROM t",
		},
	},
	{query: "SELECT id,\n max(a) OVER (ORDER BY id)\n FROM t", advice: "smaller partitions", remedies: []string{
		"SELECT id, max(a) OVER (PARTITION BY a / 10 ORDER BY id) FROM t",
		"SELECT id, max(a) OVER (ORDER BY id ROWS 100 PRECEDING) FROM t",
	}},
	{query: "SELECT id,\n sum(nullif(c, 0)::float) OVER (ORDER BY id) FROM t", advice: "numeric", remedies: []string{
		"SELECT id, sum(nullif(c, 0)::float::numeric) OVER (ORDER BY id) FROM t",
	}},
	{hints: twoValuesOfC, query: "SELECT c,\n array_agg(b ORDER BY b)\n FROM t GROUP BY c", advice: "LIMIT", remedies: []string{
		"SELECT c, array_agg(b ORDER BY b) FROM t GROUP BY c, a",
		"SELECT c, array_agg(b ORDER BY b) FROM (SELECT * FROM t ORDER BY b LIMIT 10) x GROUP BY c",
	}},
	{query: "SELECT\n sum(DISTINCT a)\n FROM t", advice: "move DISTINCT", remedies: []string{
		"SELECT sum(DISTINCT a) FROM t GROUP BY b / 10",
		"SELECT sum(a) FROM (SELECT DISTINCT a FROM t) x",
	}},
}

func costsOf(t *testing.T, statements string) []plan.Cost {
	t.Helper()
	return updatedTables["debezium"].plan(t, "stop", statements).Outline.Relation("v").Costs
}

// insertGetsSlower reports whether an insert takes over twice the work in a table of three times the size.
func insertGetsSlower(t *testing.T, statements string) bool {
	t.Helper()
	_, small := workOfLoadAndInsert(t, statements, 110)
	_, large := workOfLoadAndInsert(t, statements, 330)
	return large > 2*small
}

func TestReportedCostsAreRealAndTheirRemediesWork(t *testing.T) {
	t.Parallel()
	for _, tc := range costlyQueries {
		view := tc.hints + "CREATE MATERIALIZED VIEW v AS "
		costs := costsOf(t, view+tc.query)
		if len(costs) != 1 || costs[0].Line != 2 || !strings.Contains(costs[0].Remedy, tc.advice) {
			t.Errorf("%s\nhas the costs %q", tc.query, costs)
		}
		if !insertGetsSlower(t, view+tc.query) {
			t.Errorf("%s\nis cheap", tc.query)
		}
		for _, query := range tc.remedies {
			if costs := costsOf(t, view+query); costs != nil {
				t.Errorf("%s\nstill has the costs %q", query, costs)
			}
			if insertGetsSlower(t, view+query) {
				t.Errorf("%s\nis still costly", query)
			}
		}
	}
}

func TestNoCostsAreReportedForSmallSidesAndSeeks(t *testing.T) {
	t.Parallel()
	for _, query := range []string{
		"SELECT id, a / (SELECT sum(a) FROM t) AS share FROM t",
		"SELECT id, sum(a) OVER () FROM t",
		"SELECT id, n FROM t, (VALUES (1), (2)) x (n)",
		"SELECT id, n FROM t, generate_series(1, 12) n",
		"SELECT id FROM t WHERE a NOT IN (SELECT b FROM t)",
		"SELECT id, a IN (SELECT b FROM t) AS known FROM t",
		"SELECT id FROM t WHERE EXISTS (SELECT FROM t WHERE b = 1)",
		"SELECT id FROM t WHERE a > ALL (SELECT b FROM t)",
		"SELECT id FROM t x WHERE NOT EXISTS (SELECT FROM t WHERE c = x.c AND a > x.a)",
		"SELECT id, (SELECT max(a) FROM t WHERE a < x.a) FROM t x",
		"SELECT x.id FROM t x LEFT JOIN t y ON y.a = x.b OR y.note = x.note",
		"SELECT id, rank() OVER (ORDER BY a) FROM t",
		"SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY a) FROM t",
		"SELECT x.id FROM t x JOIN t y ON y.a = x.b AND y.note LIKE x.note; ALTER TABLE t ADD UNIQUE (a)",
		"SELECT x.id FROM t x, t y; ALTER TABLE t SET (estimated_rows = 1)",
	} {
		if costs := costsOf(t, "CREATE MATERIALIZED VIEW v AS "+query); costs != nil {
			t.Errorf("%s\nhas the costs %q", query, costs)
		}
	}
}

func TestCostsBelongToTheViewThatMaintainsThem(t *testing.T) {
	t.Parallel()
	const pairs = "SELECT x.id FROM t x, t y"
	for _, query := range []string{pairs, strings.Repeat(pairs+" UNION ALL ", 40) + pairs} {
		views := "VIEW w AS\n" + query + ";\nCREATE MATERIALIZED VIEW v AS TABLE w UNION ALL TABLE w"
		if costs := costsOf(t, "CREATE "+views); len(costs) != 1 || costs[0].Line != 2 {
			t.Errorf("the reader of a plain view has the costs %q", costs)
		}
		if costs := costsOf(t, "CREATE MATERIALIZED "+views); costs != nil {
			t.Errorf("the reader of a materialized view has the costs %q", costs)
		}
	}
}
