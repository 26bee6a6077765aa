//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// rangeOperands has, for each family of comparable types, expressions over some tables. @ stands for the table's alias.
var rangeOperands = []map[string][]string{
	{
		"a": {"@.x", "@.y", "@.id", "@.x + 2", "@.x - @.y", "@.n", "1.5 * @.n"},
		"b": {"@.x", "@.aid", "@.id - 3", "nullif(@.x, 2)"},
		"c": {"@.q", "@.n", "@.odd", "4 * @.weight", "-@.weight"},
		"e": {"@.x", "@.k", "@.k + @.x"},
	},
	{
		"a": {"@.at", "@.at + interval '40 seconds'", "coalesce(@.at, 'infinity')", "@.at AT TIME ZONE 'Africa/Abidjan'"},
		"b": {"@.until", "@.until + interval '1 minute'", "@.born + 458"},
		"e": {"@.at", "date_trunc('minute', @.at)"},
	},
	{"a": {"@.s", "@.s || 'b'"}, "b": {"@.s", "lower(@.s)"}, "e": {"@.s", "upper(@.s)"}},
	{"a": {`@.s COLLATE "en-x-icu"`, `(@.s || 'b') COLLATE "en-x-icu"`}, "b": {"@.s", "upper(@.s)"}},
	{"a": {"@.x * interval '1 hour'", "@.at - timestamptz '2025-06-01Z'"}, "b": {"@.x * interval '20 seconds'"}},
	{"b": {"@.mood"}},
	{"c": {"@.code"}},
}

// rangeSpellings are queries over the left table, the right table and the condition between them.
var rangeSpellings = []string{
	"SELECT l.x, r.x AS other FROM %s l JOIN %s r ON %s",
	"SELECT count(*) AS n FROM %s l, %s r WHERE %s",
	"SELECT l.x, r.x AS other FROM %s l LEFT JOIN %s r ON %s",
	"SELECT r.x, count(l.x) AS n FROM %s l RIGHT JOIN %s r ON %s GROUP BY 1",
	"SELECT l.x, r.x AS other FROM %s l FULL JOIN %s r ON l.x / 3 = r.x / 3 AND %s",
	"SELECT l.x FROM %s l WHERE EXISTS (SELECT FROM %s r WHERE %s)",
	"SELECT l.x FROM %s l WHERE NOT EXISTS (SELECT FROM %s r WHERE %s)",
	"SELECT l.x, (SELECT sum(r.x) FROM %[2]s r WHERE %[3]s) AS total FROM %[1]s l",
	"SELECT l.x, counted.n FROM %s l, LATERAL (SELECT count(*) AS n FROM %s r WHERE %s) counted",
}

func anyOf(r *rand.Rand, choices ...string) string { return choices[r.IntN(len(choices))] }

// newRangeQuery returns a query that joins two tables by inequalities.
func newRangeQuery(r *rand.Rand) string {
	family := rangeOperands[min(r.IntN(len(rangeOperands)), r.IntN(len(rangeOperands)))]
	names := slices.DeleteFunc([]string{"a", "b", "c", "e"}, func(name string) bool { return family[name] == nil })
	from := map[string]string{"l": anyOf(r, names...), "r": anyOf(r, names...)}
	operand := func(alias string) string {
		return "(" + strings.ReplaceAll(anyOf(r, family[from[alias]]...), "@", alias) + ")"
	}
	less := func(x, y string) string {
		comparison := anyOf(r, x+" < "+y, x+" <= "+y, y+" > "+x, y+" >= "+x)
		unless := anyOf(r, "", "", "", "", " OR "+x+" IS NULL", " OR "+y+" IS NULL", " OR l.x = 1 OR r.x = 2")
		return "(" + comparison + unless + ")"
	}
	left, right := operand("l"), operand("r")
	condition := anyOf(r,
		less(left, right),
		less(right, left),
		right+" BETWEEN "+left+" AND "+operand("l"),
		less(right, left)+" AND "+less(left, operand("r")),
		less(left, right)+" AND "+less(operand("r"), operand("l")),
	)
	condition += anyOf(r, "", "", " AND l.x % 2 = r.x % 2", " AND l.x IS NOT DISTINCT FROM r.x", " AND l.x <> r.x", " AND l.x <= r.x")
	return fmt.Sprintf(anyOf(r, rangeSpellings...), from["l"], from["r"], condition)
}

func TestRangeJoins(t *testing.T) {
	t.Parallel()
	pg := newOracle(t)
	for i, seed := range chosenSeeds(t, max(*seeds, 3)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 76))
			var views []view
			for n := range 12 {
				views = append(views, view{name: fmt.Sprint("v", n), query: newRangeQuery(r)})
			}
			compare(t, pg, r, views, i == 0)
		})
	}
}

func TestEachSpellingOfARangeSeeks(t *testing.T) {
	t.Parallel()
	var views []view
	for _, spelling := range rangeSpellings {
		views = append(views, view{name: "v", query: fmt.Sprintf(spelling, "a", "b", "r.aid BETWEEN l.y - 1 AND l.y")})
	}
	for _, v := range slices.Concat(views, viewsIn(t, "ranges.sql")) {
		if tree := strings.Join(compile(t, pipelineFile([]view{v})).Lines, "\n"); !strings.Contains(tree, " seeking ") {
			t.Errorf("no join seeks in %s\n%s", v.query, tree)
		}
	}
}

// An operand fails a view only while its row has a partner, although the join computes it for every row.
func TestFailingBounds(t *testing.T) {
	t.Parallel()
	var views []view
	for i, q := range []string{
		"SELECT a.id, b.id AS other FROM a JOIN b ON b.aid = a.id AND b.x < 12 / a.x",
		"SELECT a.id, b.s FROM a LEFT JOIN b ON b.aid = a.id AND a.x >= 4 / b.x",
		"SELECT a.id, b.s FROM a FULL JOIN b ON b.aid = a.id AND 4 / a.x >= 4 / b.x",
		"SELECT a.id, b.s FROM a JOIN b ON b.aid = a.id AND (b.ok IS TRUE OR b.x < 4 / a.x)",
		"SELECT a.id, b.s FROM a LEFT JOIN b ON b.aid = a.id AND a.id <> b.id AND a.x < coalesce(4 / b.x, 0)",
	} {
		views = append(views, view{name: fmt.Sprint("v", i), query: q})
	}
	pg, seen := newOracle(t), newRecoveries()
	text := failingFile("", views)
	for seed := *first; seed < *first+max(*seeds, 3); seed++ {
		r := rand.New(rand.NewPCG(seed, 5))
		h := newHistory(r, 14)
		o := run(t, r, text, h)
		clear(seen.failed)
		for i, content := range h.content[:14] {
			compareFailures(t, pg, o.snapshots[i], views, content, seen)
		}
		if seed == *first {
			onCluster(t, text, h)
		}
	}
	for _, v := range views {
		if seen.recovered[v.name] == 0 {
			t.Errorf("it has failed %d times, and never recovered: %s", seen.failures[v.name], v.query)
		}
	}
}

// An edited view is filled from the stored rows of its join, while the tables change.
func TestRangeJoinsAreReloaded(t *testing.T) {
	t.Parallel()
	const edits = 2
	pg := newOracle(t)
	for seed := *first; seed < *first+max(*seeds, 1); seed++ {
		r := rand.New(rand.NewPCG(seed, 77))
		var now edition
		for i, q := range []string{
			"SELECT b.x AS c1, a.s FROM b JOIN a ON a.x <= b.aid AND (a.y IS NULL OR b.aid < a.y)",
			"SELECT a.id AS c1, c.q FROM a LEFT JOIN c ON c.x BETWEEN a.x - 1 AND a.x",
			"SELECT a.s AS c1 FROM a WHERE NOT EXISTS (SELECT FROM b WHERE b.aid = a.x AND b.x > a.y)",
			"SELECT id AS c1 FROM b WHERE x > (SELECT avg(x) FROM b o WHERE o.ok = b.ok)",
		} {
			now.generated = append(now.generated, view{name: fmt.Sprint("v", i), query: q, sinkless: r.IntN(2) > 0})
			now.forms = append(now.forms, r.IntN(2))
		}
		p := startFilling(t, newHistory(r, 2+5*edits), now.text())
		for range edits {
			for i, form := range now.forms {
				now.forms[i] = max(form, 1)%3 + 1
			}
			p.reload(now.text())
			p.commit()
		}
		p.stop()
		compareStore(t, pg, p.files.dir, now.views(), p.history.content[p.steps-1])
	}
}
