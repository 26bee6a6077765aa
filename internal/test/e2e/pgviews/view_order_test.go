//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// listsInOrder checks that a plain read of a view, whose only column is id, has the order of a query in the database.
func listsInOrder(r *e2e.Replicated, view, query string) {
	r.T.Helper()
	want := r.SQL("SELECT array_to_string(ARRAY(" + query + "), ' ')")
	r.Holds("--sql=SELECT * FROM "+view, strings.Fields(want)...)
}

func TestPostgresViewHasTheOrderOfWhatItReads(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE scores (id int PRIMARY KEY, points int);
		INSERT INTO scores VALUES (1, 9), (2, 1), (3, 7), (4, 5);
		CREATE VIEW ranked AS SELECT id FROM scores ORDER BY points DESC;
		CREATE FUNCTION best() RETURNS TABLE (id int) LANGUAGE sql AS 'SELECT id FROM scores ORDER BY points DESC';
		CREATE VIEW of_view AS SELECT id FROM ranked WHERE id > 1;
		CREATE VIEW of_subquery AS SELECT * FROM (SELECT * FROM (SELECT id FROM scores ORDER BY points LIMIT 3) a) b;
		CREATE VIEW of_with AS WITH w AS (SELECT * FROM scores ORDER BY points) SELECT id FROM w;
		CREATE VIEW of_union AS SELECT * FROM (SELECT id FROM scores UNION SELECT points FROM scores ORDER BY 1 DESC) u;
		CREATE VIEW of_function AS SELECT id FROM best()`)
	r.Initialize("--views")
	r.CatchesUp()
	for _, view := range []string{"of_view", "of_subquery", "of_with", "of_union", "of_function"} {
		listsInOrder(r, view, "TABLE "+view)
	}
}

// Earlier releases did not compute a key that the view does not select, so it must neither stop a run nor hide a row.
func TestPostgresSortKeyThatFailsIsNull(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, s text NOT NULL)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, '10'), (2, 'x'), (3, '4'), (4, '1')")
	queries := []string{
		"SELECT id FROM t ORDER BY s::int, id",
		"SELECT id FROM t ORDER BY s::int > 5 DESC, id",
		"SELECT id FROM t GROUP BY id ORDER BY sum(s::int), id",
		"SELECT id FROM (SELECT id, s::int AS n FROM t) u ORDER BY n + 1, id",
		"SELECT id FROM t ORDER BY sum(s::int) OVER (PARTITION BY id), id",
		"SELECT id FROM t o ORDER BY (SELECT count(*) FROM t WHERE s::int = o.id), id",
		"SELECT id FROM t ORDER BY (SELECT k FROM (SELECT id AS k FROM t) u WHERE k = s::int), id",
		"SELECT id FROM t GROUP BY id ORDER BY string_agg(s::int::text, ''), id",
		"SELECT id FROM t ORDER BY current_date - s::int, id",
		"SELECT id FROM t ORDER BY now() - s::int * interval '1s', id",
	}
	var views []string
	for i, query := range queries {
		views = append(views, fmt.Sprint("v", i), query)
	}
	r.Declare("SET on_bad_record = 'stop';", []string{table}, views...)
	check := func() {
		r.Run(0)
		for i, query := range queries {
			listsInOrder(r, fmt.Sprint("v", i), strings.ReplaceAll(query, "s::int", "nullif(s, 'x')::int"))
		}
	}
	check()
	r.SQL("UPDATE t SET s = '3' WHERE id = 2; UPDATE t SET s = 'x' WHERE id = 4")
	check()
}

func TestPostgresSortKeyThatIsTooLargeIsNull(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY, n int NOT NULL)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 3), (2, 40000000), (3, 1)")
	keys := []string{"repeat('x', n)", "length(lpad('', n))", "max(repeat('x', n))", "string_agg(repeat('x', n), '')"}
	var views []string
	for i, key := range keys {
		views = append(views, fmt.Sprint("v", i), "SELECT id FROM t GROUP BY id ORDER BY "+key)
	}
	r.Declare("SET on_bad_record = 'stop';", []string{table}, views...)
	check := func() {
		r.Run(0)
		for i := range keys {
			listsInOrder(r, fmt.Sprint("v", i), "SELECT id FROM t ORDER BY n")
		}
	}
	check()
	r.SQL("UPDATE t SET n = 2 WHERE id = 2; UPDATE t SET n = 40000000 WHERE id = 3")
	check()
}
