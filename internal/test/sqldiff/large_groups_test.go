//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// manyRows multiplies the rows of a table, so that groups and partitions reach into their indexes. id and i are its key.
const manyRows = "(SELECT a.*, i, (i * i + x * i + id) % 67 AS z FROM a, generate_series(1, 25) i) m"

// groupedValues has relations, each with a key to group by, numbers, and values of other types.
var groupedValues = []struct {
	from, key       string
	numbers, others []string
}{
	{
		manyRows, "y % 2",
		[]string{"z", "z * n", "z - i * 0.5::float8"},
		[]string{
			"s || z", `(s || z) COLLATE "en-x-icu"`, "9007199254740993 + z", "at + z * interval '1 second'", "ARRAY[x, z]",
			"z * interval '1 minute'", "z / 7.0",
		},
	},
	{"b", "ok", []string{"x", "aid"}, []string{`s COLLATE "en-x-icu"`, "ok", "born", "doc", "mood", "until"}},
	{"c", "p", []string{"weight", "odd", "n"}, []string{"code", "q"}},
	{"e", "k", []string{"x"}, []string{"s", "clock", "at"}},
}

// orderedAggregates generates a query with percentiles, modes and lists of distinct values. They often share their values.
func (g *generator) orderedAggregates() string {
	of := oneOf(g, groupedValues...)
	number := oneOf(g, of.numbers...)
	x := oneOf(g, number, oneOf(g, of.others...), oneOf(g, of.others...))
	direction := oneOf(g, "", " DESC", " NULLS FIRST", " DESC NULLS LAST")
	within := func(x string) string { return " WITHIN GROUP (ORDER BY " + x + direction + ")" }
	var calls []string
	for i := range 1 + g.IntN(4) {
		share := oneOf(g, "0", "0.1", "0.5", "0.5", "0.7", "1 / 3.0", "0.99", "1", "NULL::float8")
		choices := []string{
			"percentile_cont(" + share + ")" + within(number),
			"percentile_disc(" + share + ")" + within(x),
			"mode()" + within(x),
			oneOf(g, "sum", "avg") + "(DISTINCT " + number + ")",
			fmt.Sprintf("string_agg(DISTINCT (%s)::text, ',' ORDER BY (%[1]s)::text%s)", x, direction),
		}
		if !strings.HasPrefix(x, "ARRAY") && x != "z / 7.0" { // an array has one dimension and one scale
			choices = append(choices, fmt.Sprintf("array_agg(DISTINCT %s ORDER BY %[1]s%s)", x, direction))
		}
		calls = append(calls, fmt.Sprintf("(%s%s)::text AS r%d", oneOf(g, choices...), oneOf(g, "", "", " FILTER (WHERE x > 1)"), i))
	}
	total := "SELECT " + strings.Join(calls, ", ") + " FROM " + of.from
	return oneOf(g,
		total,
		total+" GROUP BY "+of.key,
		total+" GROUP BY ROLLUP ("+of.key+", x + 1)",
		total+" GROUP BY "+of.key+" HAVING percentile_cont(0.4)"+within(number)+" > 1",
		"SELECT o.id, l.* FROM a o, LATERAL ("+total+" WHERE x "+oneOf(g, "=", "<")+" o.y) l",
		"SELECT rank() OVER (ORDER BY percentile_disc(0.5)"+within(x)+") FROM "+of.from+" GROUP BY "+of.key,
	)
}

// runningCounts generates a query with ranks and running sums.
func (g *generator) runningCounts() string {
	window := oneOf(g, "", "PARTITION BY i % 2 ", "PARTITION BY s ") + "ORDER BY " +
		oneOf(g, "z", "10 * i + x", "i / 3, y", `(i || s) COLLATE "en-x-icu"`) + oneOf(g, "", " DESC", " NULLS FIRST")
	ofPeers := oneOf(g, "rank()", "rank()", "dense_rank()", "percent_rank()", "cume_dist()", "count(x)")
	ofRows := oneOf(g, "row_number()", "ntile(7)", "sum(i)", "avg(n)", "count(*) FILTER (WHERE z > 40)")
	return oneOf(g,
		fmt.Sprintf("SELECT id, i, %s OVER (%s) AS r FROM %s", ofPeers, window, manyRows),
		fmt.Sprintf("SELECT id, i, %s OVER w AS r, lag(x, 2) OVER w FROM %s WINDOW w AS (%s, id, i)", ofRows, manyRows, window),
		fmt.Sprintf("SELECT x, %s OVER (ORDER BY x) AS r FROM %s", oneOf(g, "row_number()", "rank()"), oneOf(g, manyRows, "e")),
	)
}

func TestLargeGroups(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 4)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			g := &generator{Rand: rand.New(rand.NewPCG(seed, 0))}
			var views []view
			for i := range 8 {
				generate := oneOf(g, g.orderedAggregates, g.orderedAggregates, g.runningCounts)
				views = append(views, view{name: fmt.Sprint("v", i), query: generate()})
			}
			views = append(views, view{name: "windows", waits: true, query: `
				SELECT window_start, percentile_cont(0.5) WITHIN GROUP (ORDER BY x), mode() WITHIN GROUP (ORDER BY k), array_agg(DISTINCT x)
				FROM t, hop(at, interval '1 minute', interval '2 minutes') GROUP BY 1`})
			compare(t, pg, g.Rand, views, seed%20 == 0)
		})
	}
}

func TestFailingOrderedAggregates(t *testing.T) {
	t.Parallel()
	var views []view
	for i, query := range []string{
		"SELECT s, percentile_cont(0.5) WITHIN GROUP (ORDER BY 12 / (x + id - 3)) FROM a GROUP BY s",
		"SELECT mode() WITHIN GROUP (ORDER BY x) FILTER (WHERE 12 / (x + id - 3) > 0) FROM a",
		"SELECT array_agg(DISTINCT 12 / (x + id - 3)) FILTER (WHERE id > 0) FROM a",
		"SELECT 12 / (percentile_disc(0.5) WITHIN GROUP (ORDER BY x) - 2) AS r FROM b",
		"SELECT id, (SELECT percentile_disc(0.5) WITHIN GROUP (ORDER BY 12 / b.x) FROM b WHERE aid = a.id) FROM a",
		"SELECT id, rank() OVER (ORDER BY 12 / (x + id - 3)) FROM a",
	} {
		views = append(views, view{name: fmt.Sprint("v", i), query: query})
	}
	pg := newOracle(t)
	seen := newRecoveries()
	for seed := range uint64(4) {
		r := rand.New(rand.NewPCG(seed, 0))
		h := newHistory(r, 12)
		o := run(t, r, failingFile("", views), h)
		clear(seen.failed)
		for i, content := range h.content {
			compareFailures(t, pg, o.snapshots[i], views, content, seen)
		}
	}
	for _, v := range views {
		if seen.recovered[v.name] == 0 {
			t.Errorf("it has never recovered from a failure: %s", v.query)
		}
	}
}
