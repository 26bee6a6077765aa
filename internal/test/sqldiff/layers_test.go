//go:build realsql

package sqldiff

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// asLayers makes views so large that their readers refer to them. Their rows stay the same.
func asLayers(views []view) []view {
	const joins = 20
	oneRow := "SELECT FROM (SELECT)" + strings.Repeat(", (SELECT)", joins)
	for i, v := range views {
		views[i].name = fmt.Sprint("v", i)
		views[i].oracle = cmp.Or(v.oracle, v.query)
		views[i].query = fmt.Sprintf("SELECT q.* FROM (%s) q, (%s) padding", v.query, oneRow)
	}
	return views
}

func TestLayers(t *testing.T) {
	t.Parallel()
	n := cmp.Or(*seeds, 1)
	if testenv.Full() {
		n = cmp.Or(*seeds, 100)
	}
	written := asLayers([]view{
		{query: "SELECT id, x + 1 AS x, CASE WHEN x > 1 THEN n ELSE 1.5 END AS n FROM a WHERE y IS NOT NULL"},
		{query: "SELECT id, s FROM a WHERE y IS NOT NULL"}, // the same rows, with other columns
		{query: "SELECT l.x, l.n::text, r.s FROM v0 l JOIN v1 r USING (id) WHERE id > 1"},
		{query: "SELECT id AS p, x AS q FROM v0 UNION ALL SELECT x, id FROM v0"},
		{query: "SELECT p - q AS d, p FROM v3"},
		{query: "SELECT d, count(*) AS n FROM v4 GROUP BY d"},
		{query: "SELECT d, (SELECT n FROM v5 WHERE v5.d = v4.p) FROM v4"},
		{query: "SELECT l.d, r.n FROM v5 l LEFT JOIN v5 r ON l.n = r.d WHERE l.n >= (SELECT avg(n) FROM v5)"},
		{query: "SELECT x FROM b GROUP BY x ORDER BY min(id) DESC"},
		{query: "SELECT string_agg(x::text, ',') FROM v8"},
		{query: "SELECT v0.id, v0.n, b.s FROM v0 JOIN b ON b.id = v0.x"}, // these two can share an index
		{query: "SELECT v0.id, b.ok FROM v0 LEFT JOIN b ON b.id = v0.x WHERE v0.n > 1"},
	})
	pg := newOracle(t)
	for _, seed := range chosenSeeds(t, n) {
		r := rand.New(rand.NewPCG(seed, 2))
		t.Run(fmt.Sprint("written/", seed), func(t *testing.T) { compare(t, pg, r, written, seed%20 == 10) })
		t.Run(fmt.Sprint("generated/", seed), func(t *testing.T) { compare(t, pg, r, asLayers(newViews(r, 10)), false) })
	}
}
