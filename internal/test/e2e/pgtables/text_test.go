//go:build realsql

package pgtables_test

import (
	"net/url"
	"os/exec"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// shownByPsql returns the rows of a query as psql aligns them, with the column separator of tridentd's tables.
func shownByPsql(r *e2e.Replicated, query string) string {
	r.T.Helper()
	cmd := exec.CommandContext(r.T.Context(), "psql", "-X", "-P", "footer=off", r.URL, "-c", query)
	cmd.Env = append(cmd.Environ(), "PGTZ=Europe/Oslo")
	out, err := cmd.CombinedOutput()
	if err != nil {
		r.T.Fatalf("psql: %v\n%s", err, out)
	}
	rows := strings.Split(strings.TrimRight(string(out), "\n"), "\n")[2:] // after the heading and its rule
	for i, row := range rows {
		rows[i] = strings.TrimRight(strings.ReplaceAll(row[1:]+" ", " | ", "  "), " ")
	}
	return e2e.Lines(rows...)
}

func TestTablesShowValuesAsPsqlDoes(t *testing.T) {
	t.Parallel()
	const table = `things (id int PRIMARY KEY, price numeric(12,2), ok boolean, day date, at timestamptz, local timestamp(3),
		clock time, took interval, ratio real, mean double precision, code char(4), name text, doc jsonb, tag uuid,
		prices numeric(6,1)[], names text[], days date[])`
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+`; INSERT INTO things VALUES
		(1, 5, true, '2024-02-29', '2026-07-01 10:00:00.25+00', '2026-01-01 00:00:00.5', '10:30', '1 mon 2 days 03:00', 0.1,
			1e20, 'ab', 'tea', '{"b": 1.50, "a": [null]}', 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11', '{1,NULL}', '{"a b",c}',
			'{2024-01-01}'),
		(20, -1234.5, false, 'infinity', '2026-01-01 10:00+00', '1999-12-31 23:59:59', '00:00', '-1 second', 'NaN',
			-0.5, 'abcd', '', 'null', NULL, '{}', '{}', NULL);
		INSERT INTO things (id) VALUES (300)`)
	const total = "SELECT ok, sum(price) AS total, max(day) AS last, count(*) FROM things WHERE ok IS NOT NULL GROUP BY ok"
	r.Declare("SET timezone = 'Europe/Oslo';", []string{table},
		"copied", "SELECT * FROM things", "totals", total)
	r.Run(0)
	const computed = `SELECT id, price / 3 AS a, price * 1.5 AS b, at::date, took * 2 AS c, avg(id) OVER () FROM things
		ORDER BY 1`
	compare := func() {
		t.Helper()
		for query, args := range map[string][]string{
			"TABLE things ORDER BY id":         {"things"},
			"SELECT * FROM things ORDER BY id": {"copied"},
			total + " ORDER BY ok":             {"totals"},
			computed:                           {"--sql", computed},
		} {
			_, got, _ := strings.Cut(r.Succeeds(append([]string{"query"}, args...)...), "\n")
			if want := shownByPsql(r, query); got != want {
				t.Errorf("%s: got\n%swant\n%s", args, got, want)
			}
		}
	}
	compare()
	r.Start()
	r.Until("the daemon is ready", func() bool {
		st, ok := r.Status()
		return ok && st.Ready
	})
	compare()
}

func TestAURLWithPrismasParametersHasARemedy(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE t (id int PRIMARY KEY)")
	u, err := url.Parse(r.URL)
	if err != nil {
		t.Fatal(err)
	}
	parameters := u.Query()
	parameters.Set("schema", "public")
	u.RawQuery = parameters.Encode()
	r.PipelineURL = u.String()
	r.Declare("", []string{"t (id int PRIMARY KEY)"})
	r.Tells(r.Run(2), `"schema"`, "remove that parameter from the URL")
	r.PipelineURL = r.URL
	r.Declare("", []string{"t (id int PRIMARY KEY)"})
	r.Run(0)
}

func TestReadingNeedsNoAddressOfTheDatabase(t *testing.T) {
	t.Parallel()
	tables := []string{"t (id int PRIMARY KEY, price numeric(12,2))"}
	r := e2e.NewReplicated(t, "CREATE TABLE "+tables[0]+"; INSERT INTO t VALUES (1, 5)")
	r.Declare("", tables)
	r.Run(0)
	r.PipelineURL = "${TRIDENTD_TEST_NEVER_SET}"
	r.Declare("", tables)
	if got, want := r.Succeeds("query", "t"), e2e.Lines("id  price", " 1   5.00"); got != want {
		t.Errorf("got\n%swant\n%s", got, want) // which also has no warning that the file differs
	}
	r.Tells(r.Succeeds("diff", "t", "0"), "added", "5.00")
	r.Tells(r.Succeeds("replay", "--verify"), "equal")
	r.Tells(r.Run(2), "TRIDENTD_TEST_NEVER_SET is not set")
}
