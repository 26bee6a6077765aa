package values

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

func TestTimesInParquet(t *testing.T) {
	t.Parallel()
	const nanos = " (TIMESTAMP(isAdjustedToUTC=true,unit=NANOS))"
	for option, want := range map[string][]string{
		"": {"day (STRING)", "element (STRING)", "wall" + nanos, "instant" + nanos},
		", sql_types = true": {
			"day (DATE)", "element (DATE)", "wall (TIMESTAMP(isAdjustedToUTC=false,unit=MICROS))",
			"instant (TIMESTAMP(isAdjustedToUTC=true,unit=MICROS))",
		},
	} {
		p := newProject(t)
		p.write("1.csv", "wall\n1969-12-31 09:00\n")
		p.run(0, `CREATE TABLE t (wall timestamp) WITH (connector = 'file', paths = '1.csv', format = 'csv');
			CREATE TABLE lake WITH (connector = 'file', dir = 'out', format = 'parquet'`+option+`) AS
			SELECT wall::date AS day, ARRAY[wall::date] AS days, wall, wall::timestamptz AS instant FROM t`)
		content := p.read("out/" + filepath.Base(must(filepath.Glob(p.path("out/*.parquet")))[0]))
		file := must(parquet.OpenFile(strings.NewReader(content), int64(len(content))))
		expectText(t, file.Schema().String(), want...)
	}
}

func TestChangingSQLTypesNeedsADecision(t *testing.T) {
	t.Parallel()
	lake := func(name, sqlTypes string) string {
		return `CREATE TABLE t (day date) WITH (connector = 'file', paths = '*.csv', format = 'csv');
			CREATE TABLE ` + name + ` WITH (connector = 'file', dir = '` + name + `', format = 'parquet',
				sql_types = ` + sqlTypes + `) AS TABLE t`
	}
	p := newProject(t)
	p.write("1.csv", "day\n2026-03-02\n")
	p.run(0, lake("lake", "false"))
	for _, sqlTypes := range []string{"true", "false"} {
		expectText(t, p.run(exitStopped, lake("lake", sqlTypes)), "sql_types has changed", "a new directory", "--accept")
		p.exits(0, "migrate", "--accept")
		p.run(0, lake("lake", sqlTypes))
	}
	p.write("p.sql", lake("typed", "true"))
	p.exits(0, "migrate", "--accept")
	p.run(0, lake("typed", "true"))
}

func TestChangingTheTypesOfParquetNeedsADecision(t *testing.T) {
	t.Parallel()
	lake := func(columns, options string) string {
		return `CREATE TABLE t (at timestamptz, price numeric) WITH (connector = 'file', paths = '*.csv', format = 'csv');
			CREATE TABLE lake WITH (connector = 'file', dir = 'lake', format = 'parquet'` + options + `)
			AS SELECT ` + columns + ` FROM t`
	}
	for _, c := range []struct{ columns, option, value string }{
		{"at", "time_unit", "'us'"}, {"ARRAY[at] AS times", "time_unit", "'us'"}, {"price", "scale", "2"},
	} {
		p := newProject(t)
		p.write("1.csv", "at,price\n2026-03-02T00:00:00Z,1.5\n")
		p.run(0, lake(c.columns, ""))
		edited := lake(c.columns, ", "+c.option+" = "+c.value)
		expectText(t, p.run(exitStopped, edited), c.option+" has changed", "a new directory", "--accept")
		p.exits(0, "migrate", "--accept")
		p.run(0, edited)
	}
	p := newProject(t)
	p.write("1.csv", "at,price\n2026-03-02T00:00:00Z,1.5\n")
	p.run(0, lake("price", ""))
	p.run(0, lake("price", ", time_unit = 'us'")) // it affects no column
}

func TestASinkWarnsOfAnIgnoredOrder(t *testing.T) {
	t.Parallel()
	const options = " WITH (connector = 'file', dir = 'out', changes.op = 'op')"
	p := newProject(t)
	for query, want := range map[string]bool{
		"SELECT a FROM t":                               false,
		"SELECT a FROM t ORDER BY b":                    true,
		"SELECT a FROM t ORDER BY b LIMIT ALL":          true,
		"SELECT DISTINCT a FROM t ORDER BY a":           true,
		"SELECT a FROM t UNION SELECT 1 ORDER BY 1":     true,
		"SELECT a FROM t ORDER BY b LIMIT 3":            false,
		"SELECT DISTINCT ON (b) a FROM t ORDER BY b, a": false,
	} {
		for _, sink := range []string{options + " AS ", " (a int)" + options + "; INSERT INTO s "} {
			p.write("p.sql", "CREATE TABLE t (a int, b int) WITH (connector = 'file', paths = '*.jsonl', format = 'json');"+
				"CREATE TABLE s"+sink+query)
			if out := p.succeeds("validate", p.path("p.sql")); strings.Contains(out, "ignores its ORDER BY") != want {
				t.Errorf("%s%s: want a warning: %t\n%s", sink, query, want, out)
			}
		}
	}
}
