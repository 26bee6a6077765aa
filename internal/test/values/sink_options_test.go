package values

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"
)

func TestTimesInParquet(t *testing.T) {
	t.Parallel()
	const nanos = " (TIMESTAMP(isAdjustedToUTC=true,unit=NANOS))"
	for option, want := range map[string][]string{
		", sql_types = false, time_unit = 'ns'": {
			"day (STRING)", "element (STRING)", "wall" + nanos, "instant" + nanos, "price (DECIMAL(38,9))", "int64 n", "double r",
		},
		"": {
			"day (DATE)", "element (DATE)", "wall (TIMESTAMP(isAdjustedToUTC=false,unit=MICROS))",
			"instant (TIMESTAMP(isAdjustedToUTC=true,unit=MICROS))", "price (DECIMAL(10,2))", "int32 n", "float r", "binary b;",
		},
	} {
		p := newProject(t)
		p.write("1.csv", "wall\n1969-12-31 09:00\n")
		p.run(0, `CREATE TABLE t (wall timestamp) WITH (connector = 'file', paths = '1.csv', format = 'csv');
			CREATE TABLE lake WITH (connector = 'file', dir = 'out', format = 'parquet'`+option+`) AS
			SELECT wall::date AS day, ARRAY[wall::date] AS days, wall, wall::timestamptz AS instant,
				1.5::numeric(10,2) AS price, 7 AS n, 0.1::real AS r, 'a'::bytea AS b, '{}'::jsonb AS j FROM t`)
		content := p.read("out/" + filepath.Base(must(filepath.Glob(p.path("out/*.parquet")))[0]))
		file := must(parquet.OpenFile(strings.NewReader(content), int64(len(content))))
		expectText(t, file.Schema().String(), want...)
		for _, c := range file.Metadata().RowGroups[0].Columns {
			if encodings := fmt.Sprint(c.MetaData.Encoding); strings.Contains(encodings, "DELTA") {
				t.Errorf("column %s has the encodings %s", c.MetaData.PathInSchema, encodings)
			}
		}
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
		{"at", "time_unit", "'ns'"}, {"ARRAY[at] AS times", "time_unit", "'ns'"}, {"price", "scale", "2"},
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
	p.run(0, lake("price", ", time_unit = 'ns'")) // it affects no column
}

func TestChangingTheTypeOfAParquetColumnNeedsADecision(t *testing.T) {
	t.Parallel()
	lake := func(name, columnType string) string {
		return `CREATE TABLE t (n ` + columnType + `) WITH (connector = 'file', paths = '*.csv', format = 'csv');
			CREATE TABLE ` + name + ` WITH (connector = 'file', dir = 'lake', format = 'parquet') AS SELECT n FROM t`
	}
	for _, c := range []struct{ was, is, sink, want string }{
		{"int", "bigint", "lake", "column n was int32 in Parquet, and is now int64"},
		{"numeric(10,2)", "numeric(10,4)", "lake", "column n was decimal(10,2) in Parquet, and is now decimal(10,4)"},
		{"int", "bigint", "renamed", "column n was int32 in Parquet, and is now int64"},
	} {
		p := newProject(t)
		p.write("1.csv", "n\n1\n")
		p.run(0, lake("lake", c.was))
		expectText(t, p.run(exitStopped, lake(c.sink, c.is)), c.want, "a new directory", "--accept")
		p.exits(0, "migrate", "--accept")
		p.run(0, lake(c.sink, c.is))
	}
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
