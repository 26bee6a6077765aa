//go:build realsql

package starter

import (
	"slices"
	"strings"
	"testing"
)

// The oracle is PostgreSQL's own answer to the query that it prints.
func TestAViewIsRefusedIfItsPrintedQueryHasOtherRows(t *testing.T) {
	t.Parallel()
	d := newFollowedDatabase(t)
	d.sql("CREATE SCHEMA reports; CREATE TABLE a (id int PRIMARY KEY, x int, y int); INSERT INTO a VALUES (1, 2, 3)")
	rowsOf := func(query string) string {
		return string(d.sql("SELECT string_agg(v::text, ' ' ORDER BY v::text) FROM (" + query + ") v")[0][0])
	}
	const twice = "SELECT x AS p, x AS q FROM a GROUP BY "
	var outcomes []bool
	for _, query := range []string{
		twice + "x, ROLLUP (x)",
		twice + "p, ROLLUP (q)",
		twice + "x, ROLLUP (x)",
		twice + "ROLLUP (q)",
		twice + "p, q",
		twice + "p, q, ROLLUP (y)",
		twice + "ROLLUP ((p, q))",
		"SELECT 0 AS p, 0 AS q FROM a GROUP BY 1, 2, ROLLUP (y)",
		twice + "GROUPING SETS ((p, y), (q, y))",
		twice + "GROUPING SETS ((x, y), x, ())",
		twice + "ROLLUP (x, y) UNION ALL " + twice + "CUBE (p, q)",
		twice + "ROLLUP (x, y) UNION ALL " + twice + "x, CUBE (x)",
		"WITH w AS (SELECT x + y AS p, x + y AS q FROM a GROUP BY ROLLUP (p, q)) TABLE w",
		"SELECT p, q FROM (SELECT x AS p, x AS q FROM a) s GROUP BY p, ROLLUP (q)",
	} {
		d.sql("CREATE OR REPLACE VIEW reports.v AS " + query)
		printed := string(d.sql("SELECT rtrim(pg_get_viewdef('reports.v'), ';')")[0][0])
		differs := rowsOf(printed) != rowsOf("TABLE reports.v")
		cause := d.read().Refused["reports.v"]
		if (cause != "") != differs || differs && !strings.Contains(cause, "two names of one value") {
			t.Errorf("%s: the printed query differs: %t; the refusal is %q", query, differs, cause)
		}
		outcomes = append(outcomes, differs)
	}
	if !slices.Contains(outcomes, true) {
		t.Error("PostgreSQL has printed all queries faithfully")
	}
}
