//go:build realsql

package sqldiff

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// alternativeSides have the columns i, j, s and w. Some have duplicates, and some only append.
var alternativeSides = []string{
	"(SELECT id AS i, x AS j, s, n::float8 AS w FROM a)",
	"(SELECT id AS i, aid AS j, s, x::float8 AS w FROM b)",
	"(SELECT x AS i, aid AS j, s, x::float8 AS w FROM b WHERE ok IS NOT FALSE)",
	"(SELECT p AS i, x AS j, code AS s, weight AS w FROM c)",
	"(SELECT k AS i, x AS j, s, 1::float8 AS w FROM e)",
	"(SELECT x AS i, count(*) AS j, min(s) AS s, 0::float8 AS w FROM b GROUP BY x)",
	"(SELECT a.x AS i, b.id AS j, b.s, n::float8 AS w FROM a LEFT JOIN b ON b.id IN (a.x, a.y))",
}

var alternativeTerms = []string{
	"l.i = r.i", "l.j = r.i", "r.j = l.j", "l.s = r.s", "l.w = r.w", "l.j IS NOT DISTINCT FROM r.j",
	"r.i IN (l.i, l.j)", "l.j = ANY (ARRAY[r.i, r.j])", "(l.i, l.j) IN ((r.i, r.j), (r.j, r.i))",
	"l.i + 1 = r.j", "l.j = r.i * 2", "lower(l.s) = lower(r.s)", `l.s = r.s COLLATE "C"`, "l.i::numeric = r.j",
	"l.s = 'a' AND l.j = r.i", "l.i = r.j AND l.w < r.w", "l.j IS NULL", "l.s IS NULL AND r.s IS NULL",
	"r.i > 1 AND (l.i = r.j OR l.s = r.s)", "CASE WHEN l.j <> 0 THEN 4 / l.j END = r.i",
}

// alternativeForms are formats, given both sides and the condition.
var alternativeForms = []string{
	"SELECT l.i, l.s, r.i AS k, r.j FROM %s l JOIN %s r ON %s",
	"SELECT l.i, r.i AS k, r.s FROM %s l LEFT JOIN %s r ON %s",
	"SELECT l.i, r.i AS k, l.j FROM %s l RIGHT JOIN %s r ON %s",
	"SELECT l.i, count(r.i) AS n FROM %s l LEFT JOIN %s r ON %s GROUP BY 1",
	// PostgreSQL needs an equality for a full join.
	"SELECT l.i, l.j, r.i AS k, r.s FROM %s l FULL JOIN %s r ON (l.i IS NULL) = (r.i IS NULL) AND %s",
	"SELECT l.* FROM %s l WHERE EXISTS (SELECT FROM %s r WHERE %s)",
	"SELECT l.* FROM %s l WHERE NOT EXISTS (SELECT FROM %s r WHERE %s)",
	"SELECT l.i, (SELECT sum(r.j) FROM %[2]s r WHERE %[3]s) AS n FROM %[1]s l",
	"SELECT l.i, x.j FROM %s l LEFT JOIN LATERAL (SELECT r.j FROM %s r WHERE %s ORDER BY r.j LIMIT 2) x ON true",
}

// alternativeViews returns a join on one of several keys in each form.
func alternativeViews(r *rand.Rand) (all []view) {
	g := &generator{Rand: r}
	for _, form := range r.Perm(len(alternativeForms)) {
		var terms []string
		for range 2 + g.IntN(2) {
			terms = append(terms, oneOf(g, alternativeTerms...))
		}
		on := "(" + strings.Join(terms, " OR ") + ")" + oneOf(g, "", "", "", " AND l.i <> r.i", " AND l.j = r.j", " AND l.i < 4", " AND l.j <= r.j")
		query := fmt.Sprintf(alternativeForms[form], oneOf(g, alternativeSides...), oneOf(g, alternativeSides...), on)
		all = append(all, view{name: fmt.Sprint("v", len(all)), query: query})
	}
	return all
}

func TestAlternativeKeys(t *testing.T) {
	t.Parallel()
	pg, adHocOracle := newOracle(t), newOracle(t)
	for _, seed := range chosenSeeds(t, max(*seeds, 3)) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 76))
			views := alternativeViews(r)
			compare(t, pg, r, views, seed%40 == 10)
			answer := adHocCase(t, adHocOracle, r)
			for _, v := range views {
				got, want := answer(v.query, v.query)
				slices.Sort(got)
				slices.Sort(want)
				if !slices.Equal(got, want) {
					t.Errorf("ad hoc: %s\n got %s\nwant %s", v.query, got, want)
				}
			}
		})
	}
}

// A key fails a view only if the OR reaches it for some pair of rows.
func TestAlternativeKeysThatFail(t *testing.T) {
	t.Parallel()
	var views []view
	for i, query := range []string{
		"SELECT a.id, b.id AS other FROM a JOIN b ON b.aid = a.id OR b.id = 12 / (a.x + a.id - 3)",
		"SELECT a.id, b.id AS other FROM a LEFT JOIN b ON b.aid = a.id OR 12 / (b.x + b.id - 3) = a.id",
		"SELECT a.id, b.id AS other FROM a JOIN b ON b.s = a.s OR a.id > 3 AND b.id = 12 / a.x",
		"SELECT a.id, b.id AS other FROM a JOIN b ON b.s = a.s OR a.id = b.id AND 12 / (a.x - b.x) > 0",
	} {
		views = append(views, view{name: fmt.Sprint("v", i), query: query})
	}
	compareRecoveries(t, views)
}

// compareRecoveries checks that the views fail just while PostgreSQL's queries do, and that each recovers at some time.
func compareRecoveries(t *testing.T, views []view) {
	pg, seen, text := newOracle(t), newRecoveries(), failingFile("", views)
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
