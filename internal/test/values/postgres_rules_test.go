//go:build realsql

package values

import (
	"fmt"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/testenv"
)

// expectRowsOf checks that a view of a query has the rows that the database returns for it. The query has one column, c.
func (p project) expectRowsOf(d database, table, query string) {
	p.t.Helper()
	p.run(0, table+"; CREATE MATERIALIZED VIEW v AS "+query)
	got := p.exits(0, "query", "--sql", `SELECT c FROM v ORDER BY c COLLATE "C"`, "--format", "csv")
	want := d.copyOut("SELECT c FROM (" + query + `) v ORDER BY c COLLATE "C"`)
	if got != want {
		p.t.Errorf("%s\nthe pipeline has\n%s\nand PostgreSQL\n%s", table, got, want)
	}
}

func TestDatesWithOffsetsEqualThoseOfPostgres(t *testing.T) {
	texts := []string{
		"2026-03-01", "2026-03-01T00:00:00+01:00", "2026-03-01T00:00:00+14:00", "2026-03-01T23:59:59.999-12:00",
		"2026-03-01 23:30:00-08", "2026-03-01T00:10:00+0530", "2026-03-01T23:00:00Z", "2026-03-01 00:00:00 Asia/Tokyo",
		"2026-03-01 23:00:00 America/New_York", "2026-03-08 02:30:00 America/New_York", "2026-01-01T00:00:00+09:00",
		"2024-02-29T23:30:00-01:00", "1969-12-31T23:00:00-05:00", "1900-01-01T00:00:00+02:00", "2026-03-01+09",
	}
	d := newDatabase(t, testenv.Postgres(t), "CREATE TABLE t (id int, day date)")
	inputs := map[string]string{"csv": "id,day\n"}
	for id, text := range texts {
		d.exec("INSERT INTO t VALUES ($1, $2::text::date)", id, text)
		inputs["csv"] += fmt.Sprintf("%d,%s\n", id, text)
		inputs["json"] += fmt.Sprintf(`{"id":%d,"day":%q}`+"\n", id, text)
		inputs["debezium"] += fmt.Sprintf(`{"op":"c","after":{"id":%d,"day":%q}}`+"\n", id, text)
	}
	for format, input := range inputs {
		for _, zone := range []string{"UTC", "Asia/Tokyo", "America/Los_Angeles"} {
			p := newProject(t)
			p.write("in", input)
			table := fmt.Sprintf("SET timezone = '%s'; CREATE TABLE t (id int PRIMARY KEY, day date) "+
				"WITH (connector = 'file', paths = 'in', format = '%s')", zone, format)
			p.expectRowsOf(d, table, "SELECT id::text || ' ' || day::text AS c FROM t")
		}
	}
}

// A record that lacks a field is like an INSERT that leaves out the column, and a null is like an explicit NULL.
func TestDefaultsEqualThoseOfPostgres(t *testing.T) {
	defaults := []string{
		"boolean DEFAULT true", "int DEFAULT 3 + 4", "int DEFAULT 2.5", "bigint DEFAULT '12'", "int DEFAULT NULL",
		"numeric(5,1) DEFAULT 1.26", "numeric DEFAULT 1.25", "real DEFAULT 0.1", "float8 DEFAULT 'infinity'",
		"text DEFAULT ''", "text DEFAULT 'null'", "text DEFAULT upper('a') || 1", "text DEFAULT 12", "char(3) DEFAULT 'a'",
		"varchar(2) DEFAULT 'ab  '", `bytea DEFAULT '\x00ff'`, "date DEFAULT '2026-03-01T00:00:00+01:00'",
		"date DEFAULT DATE '2026-03-01' + 1", "timestamp DEFAULT '2026-03-01 10:00+01'",
		"timestamp(0) DEFAULT '2026-03-01 10:00:00.6'", "timestamptz DEFAULT '2026-03-01 10:00'",
		"timestamptz DEFAULT '2026-03-01 10:00+01'", "time DEFAULT '04:05'", "interval DEFAULT '1 month 2 hours'",
		`jsonb DEFAULT '{"b": 1.0, "a": []}'`, "jsonb DEFAULT 'null'", `jsonb DEFAULT '"1"'`, "text[] DEFAULT '{}'",
		"int[] DEFAULT ARRAY[1, NULL]", "uuid DEFAULT 'A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11'",
	}
	var columns, nulls, selects []string
	for i, definition := range defaults {
		name := fmt.Sprint("c", i)
		columns = append(columns, name+" "+definition)
		nulls = append(nulls, fmt.Sprintf("%q:null", name))
		selects = append(selects, fmt.Sprintf("SELECT '%s ' || id::text || ' ' || coalesce(%[1]s::text, 'is null') AS c FROM t", name))
	}
	const zone = "SET timezone = 'Asia/Tokyo'; "
	table := func(id string) string {
		return zone + "CREATE TABLE t (" + id + ", " + strings.Join(columns, ", ") + ")"
	}
	d := newDatabase(t, testenv.Postgres(t), table("id int"))
	d.exec("INSERT INTO t (id) VALUES (1); INSERT INTO t VALUES (2" + strings.Repeat(", NULL", len(columns)) + ")")
	for _, id := range []string{"id int", "id int PRIMARY KEY"} {
		p := newProject(t)
		p.write("in", `{"id":1}`+"\n"+`{"id":2,`+strings.Join(nulls, ",")+"}\n")
		p.expectRowsOf(d, table(id)+" WITH (connector = 'file', paths = 'in', format = 'json')", strings.Join(selects, " UNION ALL "))
	}
}
