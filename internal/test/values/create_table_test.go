//go:build realsql

package values

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// printedStatements returns the statements in the remedy of a run.
func printedStatements(t *testing.T, printed string) string {
	t.Helper()
	statements := regexp.MustCompile(`(CREATE|ALTER) TABLE .*;`).FindString(printed)
	if statements == "" {
		t.Fatalf("the run prints no statements:\n%s", printed)
	}
	return statements
}

// columnTypes lists the types of a table's columns, with each domain replaced by its base type.
func columnTypes(table string) string {
	return `SELECT attname || ' ' || CASE
		WHEN t.typtype = 'd' THEN format_type(t.typbasetype, t.typtypmod)
		WHEN e.typtype = 'd' THEN format_type(e.typbasetype, e.typtypmod) || '[]'
		ELSE format_type(atttypid, atttypmod) END
	FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_type e ON e.oid = t.typelem
	WHERE attrelid = '` + table + `'::regclass AND attnum > 0 ORDER BY attnum`
}

// The table that the sink's statements create has the types and the values of the one that the rows came from.
func TestCreatedTableHoldsEachType(t *testing.T) {
	for name, existing := range map[string]string{"created": "", "altered": "CREATE TABLE back (id integer)"} {
		t.Run(name, func(t *testing.T) {
			r, p := newTrip(t), newProject(t)
			r.exec(existing + ";")
			pipeline := declarations + fmt.Sprintf("CREATE TABLE awkward %s WITH (%s);\nCREATE TABLE copied WITH (%s) AS TABLE awkward;",
				definition(r.columns), r.fromCopy(p), r.sink("back"))
			r.exec(printedStatements(t, p.run(exitInvalid, pipeline)))
			p.run(0, pipeline)
			r.expectEqual("back", r.columns, nil)
			r.expectLines(columnTypes("back"), r.lines(columnTypes("awkward"))...)
		})
	}
}

// A database without the pipeline's enums and extensions gets their text.
func TestCreateTableInABareDatabase(t *testing.T) {
	r, p := newTrip(t), newProject(t)
	bare := newDatabase(t, testenv.Postgres(t), "SELECT 1")
	r.copyRows(p, r.fromCopy(p), bare.sink("shop.back")+", create_table = true")
	const query = "SELECT (id, feeling, feeling_list, tags, tags_list, address, bits, money)::text FROM %s ORDER BY id"
	bare.expectLines(fmt.Sprintf(query, "shop.back"), r.lines(fmt.Sprintf(query, "awkward"))...)
}

func TestCreateTableInSQLite(t *testing.T) {
	r, p := newTrip(t), newProject(t)
	r.copyRows(p, r.fromCopy(p), "connector = 'sqlite', path = 'out.db', table = 'back', create_table = true")
	var got string
	check(t, openSQLite(p, "SELECT 1").QueryRowContext(t.Context(),
		"SELECT group_concat(id || ':' || exact || ':' || big, ' ' ORDER BY id) FROM back").Scan(&got))
	r.expectLines("SELECT string_agg(id || ':' || trim_scale(exact) || ':' || big, ' ' ORDER BY id) FROM awkward", got)
}

func TestCreateTableInYAML(t *testing.T) {
	t.Parallel()
	d, p := newDatabase(t, testenv.Postgres(t), "SELECT 1"), newProject(t)
	p.write("in.jsonl", `{"s":"a","i":1,"f":0.5,"d":1.25,"b":true,"at":"2026-01-05T09:00:00Z","x":[1]}`+"\n")
	p.write("p.yaml", strings.ReplaceAll(`pipeline: p
sources:
  rows:
    file: {paths: [in.jsonl]}
    decode: json
    types: {s: string, i: int, f: float, d: decimal, b: bool, at: timestamp}
streams:
  totals:
    from: rows
    steps:
      - group_by: [s]
      - aggregate: {n: count()}
states:
  totals: {postgres: {url: "URL", create_table: true}}
sinks:
  copied: {from: rows, postgres: {url: "URL", table: copied, columns: [s, i, f, d, b, at, x], create_table: true}}
`, "URL", d.url))
	run := func() {
		t.Helper()
		var out strings.Builder
		args := []string{"run", p.path("p.yaml"), "--until", "caught-up", "--listen", "off", "--log-level", "error"}
		if status := daemon.Execute(t.Context(), args, &out, &out); status != 0 {
			t.Fatalf("run exits with %d:\n%s", status, &out)
		}
		d.expectLines("SELECT totals::text FROM totals", "(a,1)")
	}
	d.exec("CREATE TABLE totals (s text)")
	run()
	d.expectLines(columnTypes("copied"), "s text", "i bigint", "f double precision", "d numeric", "b boolean",
		"at timestamp with time zone", "x jsonb")
	d.expectLines("SELECT (s, i, f, d, b, at = '2026-01-05 09:00Z', x)::text FROM copied", "(a,1,0.5,1.25,t,t,[1])")

	d.exec("DROP TABLE totals") // the new one must be filled
	run()
}
