//go:build realsql

package values

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// twins is a table t with the same rows and views in PostgreSQL and in a pipeline. Each view has a column x.
type twins struct {
	project
	db       database
	pipeline string
	views    int
	files    int
}

func newTwins(t *testing.T, zone, columns string, views ...string) *twins {
	w := &twins{project: newProject(t), views: len(views)}
	table := "CREATE TABLE t (id int PRIMARY KEY, " + columns + ")"
	w.pipeline = "SET timezone = '" + zone + "';" + table + " WITH (connector = 'file', paths = '*.jsonl', format = 'json');"
	w.db = newDatabase(t, testenv.Postgres(t), "SET timezone = '"+zone+"';"+table)
	for i, query := range views {
		w.db.exec(fmt.Sprintf("CREATE VIEW v%d AS %s", i, query))
		w.pipeline += fmt.Sprintf("\nCREATE MATERIALIZED VIEW v%d AS %s;", i, query)
	}
	return w
}

// change runs a statement in PostgreSQL, sends all rows to the pipeline, and compares the views.
func (w *twins) change(statement string) {
	w.t.Helper()
	w.db.exec(statement)
	w.files++
	w.write(fmt.Sprint(w.files, ".jsonl"), strings.Join(w.db.lines("SELECT to_json(t)::text FROM t"), "\n")+"\n")
	w.run(0, w.pipeline)
	for i := range w.views {
		w.compare(fmt.Sprintf("TABLE v%d", i))
	}
}

// compare compares the text of the column x of a query.
func (w *twins) compare(query string) {
	w.t.Helper()
	query = "SELECT coalesce(x::text, 'null') AS x FROM (" + query + ") q"
	var rows []struct{ X string }
	check(w.t, json.Unmarshal([]byte(w.exits(0, "query", "--sql", query, "--format", "json")), &rows))
	var got []string
	for _, row := range rows {
		got = append(got, row.X)
	}
	want := w.db.lines(query)
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		w.t.Errorf("%s:\n got %q\nwant %q", query, got, want)
	}
}

func TestViewsKeepDeclaredScales(t *testing.T) {
	t.Parallel()
	w := newTwins(t, "UTC", "k text, fee numeric(6,2)",
		"SELECT k, coalesce(sum(fee), 0) AS x FROM t GROUP BY k",
		"SELECT coalesce(fee, 0) AS x FROM t",
		"SELECT coalesce(fee, 0) AS x, id FROM t",
		"SELECT coalesce(sum(fee), 0) AS x FROM t",
		"SELECT id, CASE WHEN fee > 1 THEN round(fee / 6, 4) END AS x FROM t",
		"SELECT id, CASE WHEN fee > 1 THEN round(fee / 6, 4) ELSE 0 END AS x FROM t",
		"SELECT id, CASE WHEN fee > 1 THEN round(fee, 4) ELSE fee / 2 END AS x FROM t",
		"SELECT k, sum(CASE WHEN id > 1 THEN fee ELSE 0 END) * 1.10 AS x FROM t GROUP BY k",
		"SELECT k, coalesce(round(avg(fee), 3), 0) AS x, coalesce(max(fee), 0) AS y FROM t GROUP BY k",
		"SELECT id, greatest(fee, 1) AS x FROM t",
		"SELECT fee AS x FROM t UNION ALL SELECT id FROM t",
		"SELECT id, v0.x + 1 AS x FROM t LEFT JOIN v0 ON v0.k = t.k AND id < 4",
		"SELECT k, x FROM v0 ORDER BY x DESC, k LIMIT 2",
		"SELECT id, (SELECT coalesce(sum(fee), 0) FROM t u WHERE u.id < t.id) AS x FROM t",
		"SELECT max(x) AS x FROM v0",
	)
	w.pipeline += "CREATE INDEX ON v0 (x); CREATE INDEX ON v1 (x); CREATE INDEX ON v2 (id);"
	w.change("INSERT INTO t VALUES (1, 'a', 16.5), (2, 'b', NULL), (3, 'c', 0), (4, 'c', NULL), (5, 'c', 0)")
	expectText(t, w.exits(0, "query", "v0", "--format", "table"), "16.50", "0.00")
	expectText(t, w.exits(0, "query", "v1", "--format", "table"), "16.50", "0.00")
	w.change("UPDATE t SET fee = CASE id WHEN 2 THEN 0 WHEN 1 THEN 20 END") // of some rows, only the scale changes
	for _, query := range []string{
		"SELECT x FROM v0 WHERE k = 'a'", "SELECT x FROM v0 ORDER BY x DESC LIMIT 1", "SELECT x FROM v1 WHERE x = 0",
		"SELECT x FROM v2 WHERE id = 2", "SELECT sum(x) / 3 AS x FROM v0", "SELECT y AS x FROM v8",
		"SELECT x FROM t LEFT JOIN v0 ON v0.k = t.k AND id < 3", "SELECT x FROM v0 WHERE x::text = '0.00'",
	} {
		w.compare(query)
	}
	w.exits(0, "replay", "--verify")
}

func TestDatesForEverAndAlways(t *testing.T) {
	t.Parallel()
	for _, zone := range []string{"America/New_York", "Asia/Tokyo"} {
		w := newTwins(t, zone, "day date, wall timestamp, at timestamptz",
			"SELECT id AS x FROM t WHERE wall > now()",
			"SELECT id AS x FROM t WHERE now() BETWEEN day AND '9999-12-31 23:59:59'",
			"SELECT id AS x FROM t WHERE at::date >= current_date",
			"SELECT id AS x FROM t WHERE wall + interval '1 day' > now()",
			"SELECT day + 1 AS x FROM t",
			"SELECT wall::timestamptz AS x FROM t",
			"SELECT wall::timestamp(0) AS x FROM t",
			"SELECT at AS x FROM t",
			"SELECT at::date AS x FROM t",
			"SELECT at AT TIME ZONE 'UTC' AS x FROM t",
			"SELECT to_jsonb(at) AS x FROM t",
			"SELECT max(day + interval '1 month') AS x FROM t",
			"SELECT concat_ws(' ', extract(year FROM at), extract(century FROM at), to_char(at, 'YYYY-MM-DD YY')) AS x FROM t",
		)
		w.db.exec("CREATE TABLE copied (id int PRIMARY KEY, at timestamptz, wall timestamp)")
		w.pipeline += "CREATE TABLE copied WITH (" + w.db.sink("copied") + ") AS SELECT id, at, at AS wall FROM t;"
		w.change(`INSERT INTO t VALUES
			(1, '9999-12-31', '9999-12-31 23:59:59.999999', '9999-12-31 23:59:59'), (2, '0001-01-01', '0001-01-01', '0001-01-01'),
			(3, NULL, NULL, '9999-12-31 23:59:59Z'), (4, NULL, NULL, '0001-01-01 00:00Z')`)
		w.compare("SELECT id AS x FROM t WHERE wall > now()")
		w.db.expectLines("SELECT (at, wall)::text FROM copied ORDER BY id",
			w.db.lines("SELECT (at, at::timestamp)::text FROM t ORDER BY id")...)
		w.change("UPDATE t SET day = '2020-01-01', wall = '2020-01-01', at = '2020-01-01'")
		w.exits(0, "replay", "--verify")
	}
}

func TestAGuardMayBeWrittenLast(t *testing.T) {
	t.Parallel()
	queries := []string{
		"SELECT id AS x FROM t WHERE value::int > 1 AND name = 'retries'",
		"SELECT id AS x FROM t WHERE value::int > 1 AND value ~ '^[0-9]+$'",
		"SELECT id AS x FROM (SELECT *, value::int AS n FROM t) q WHERE n > 1 AND name = 'retries'",
		"SELECT a.id AS x FROM t a JOIN t b ON a.id = b.value::int AND b.name = 'retries'",
		"SELECT b.id AS x FROM t a LEFT JOIN t b ON a.name = b.name AND 4 / (a.id - b.id) > 1 AND a.id <> b.id",
		"SELECT name AS x FROM t GROUP BY name HAVING 4 / (count(*) - 1) > 1 AND count(*) > 1",
	}
	w := newTwins(t, "UTC", "name text, value text", queries...)
	w.change("INSERT INTO t VALUES (1, 'retries', '3'), (2, 'colour', 'blue'), (3, 'retries', '1')")
	for _, query := range queries {
		w.compare(query)
	}
}

// PostgreSQL fails on some of these, so it gets a cast that cannot fail.
func TestAGuardMayBeNestedOrDivideByAConstant(t *testing.T) {
	t.Parallel()
	const cast = "v::int > 1"
	const safeCast = "CASE WHEN v !~ 'abc' THEN v::int > 1 END"
	w := newTwins(t, "UTC", "n text, v text")
	adHoc := map[string]string{}
	for i, c := range []struct{ query, guard string }{
		{"SELECT id AS x FROM t WHERE (%s AND %s) OR id = 9", "n = 'r'"},
		{"SELECT id AS x FROM t WHERE %s OR %s", "n <> 'r'"},
		{"SELECT id AS x FROM t WHERE NOT (%s AND %s)", "n = 'r'"},
		{"SELECT count(*) FILTER (WHERE %s AND %s) AS x FROM t", "n = 'r'"},
		{"SELECT sum(id) FILTER (WHERE %s AND %s) OVER (ORDER BY id) AS x FROM t", "n = 'r'"},
		{"SELECT CASE WHEN %s AND %s THEN id END AS x FROM t", "n = 'r'"},
		{"SELECT id AS x FROM t WHERE %s AND %s", "id % 2 = 1"},
		{"SELECT id AS x FROM t WHERE %s AND %s", "mod(id, 2.0) = 1"},
		{"SELECT id AS x FROM t WHERE %s AND %s", "id / 4 = 0"},
	} {
		query := fmt.Sprintf(c.query, cast, c.guard)
		w.db.exec(fmt.Sprintf("CREATE VIEW v%d AS %s", i, fmt.Sprintf(c.query, safeCast, c.guard)))
		w.pipeline += fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS %s;", i, query)
		w.views++
		adHoc[fmt.Sprint("v", i)] = query
	}
	w.change("INSERT INTO t VALUES (1, 'r', '5'), (3, 'r', '1'), (4, 'h', 'abc')")
	w.change("UPDATE t SET v = v || '0'")
	for view, query := range adHoc {
		const sorted = "SELECT coalesce(x, 0)::text FROM %s q ORDER BY x"
		w.selects(fmt.Sprintf(sorted, "("+query+")"), w.db.lines(fmt.Sprintf(sorted, view))...)
	}
}
