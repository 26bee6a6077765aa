//go:build realsql

package daemon_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
)

// This file checks the valid values of the database that a declared type cannot hold.

// failsOnly catches up, and checks that one view fails and that the others equal the database.
func (r *replicated) failsOnly(view string, texts ...string) {
	r.t.Helper()
	others := *r
	others.views = maps.Clone(r.views)
	delete(others.views, view)
	others.catchesUp()
	r.failsWith(batch.CodeViewFailed, "query", view).says(texts...)
}

func TestPostgresUnfitValuesFailOnlyTheirReaders(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"key": ", PRIMARY KEY (id)", "unfit key": ", PRIMARY KEY (due)", "no key": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table := "t (id int, due date, grid int[], far numeric, n int" + key + ")"
			r := newReplicated(t, "CREATE TABLE "+table+`; ALTER TABLE t REPLICA IDENTITY FULL, ADD note text DEFAULT 'x';
				INSERT INTO t VALUES (1, '2026-05-01', '{{1},{2}}', 'Infinity', 1), (2, '20266-05-02', NULL, 1, 2)`)
			views := []string{
				"dates", "SELECT due::text, count(*) AS c FROM t GROUP BY due", "total", "SELECT sum(n) AS n FROM t",
				"first", "SELECT due::text FROM t WHERE id = 1", "numbers", "SELECT n FROM t",
			}
			r.declare("", []string{table}, views...)
			r.failsOnly("dates", "column due", "20266-05-02")
			r.failsWith(batch.CodeViewFailed, "query", "t").says("cannot hold the value")
			r.failsWith(batch.CodeViewFailed, "query", "--sql", "SELECT id FROM t WHERE due > '2027-01-01'").says("20266")
			r.tells(r.succeeds("query", "--sql", "SELECT sum(n) * 111 FROM t"), "333")

			r.sql("UPDATE t SET due = '20267-05-02', n = 5 WHERE id = 2")
			r.failsOnly("dates", "20267-05-02")
			r.tells(r.does("replay", "--verify"), "equal")

			// New views are filled from the stored rows, and a new column rewrites them.
			r.declare("", []string{table}, append(views[2:], "latest", "SELECT max(due)::text AS due FROM t")...)
			r.does("migrate", "--drop", "dates", "--backfill", "latest")
			r.failsOnly("latest", "20267-05-02")
			if key != "" {
				r.replace("n int", "n int, note text")
				r.does("migrate")
				r.failsOnly("latest", "20267-05-02")
			}

			r.sql("UPDATE t SET due = '2026-05-02' WHERE id = 2")
			r.copiesNothing()
			r.sql("INSERT INTO t VALUES (3, '0044-03-15 BC')")
			r.failsOnly("latest", "0044-03-15 BC")
			r.sql("DELETE FROM t WHERE id = 3")
			r.copiesNothing()
			r.tells(r.does("replay", "--verify"), "equal")
		})
	}
}

func TestPostgresUnfitNumberInAKey(t *testing.T) {
	t.Parallel()
	const table = "t (id numeric PRIMARY KEY, n int)"
	r := newReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 1), ('Infinity', 2)")
	r.declare("", []string{table}, "ids", "SELECT id::text FROM t", "total", "SELECT sum(n) AS n FROM t")
	r.failsOnly("ids", "Infinity")
	r.failsWith(batch.CodeViewFailed, "query", "--sql", "SELECT n FROM t WHERE id > 5").says("Infinity")
	r.sql("UPDATE t SET id = 2 WHERE n = 2")
	r.copiesNothing()
}

func TestPostgresUnfitValueHoldsItsSink(t *testing.T) {
	t.Parallel()
	const table, out = "t (id int PRIMARY KEY, due date, other date)", "CREATE TABLE out (id int PRIMARY KEY, due date)"
	r := newReplicated(t, out+"; CREATE TABLE "+table+"; INSERT INTO t VALUES (1, '2026-01-01', '20266-01-01')")
	r.declare(out+" WITH (connector = 'postgres', table = 'out'); INSERT INTO out SELECT id, due FROM t;", []string{table})
	r.run(0)
	r.sql("UPDATE t SET due = other")
	r.tells(r.run(4), "the server keeps its log", r.slot())
	r.haltsWith(batch.CodeBadRecord).says("sink out is held", "column due", "20266-01-01")
	r.sql("UPDATE t SET due = '2027-01-01'")
	r.copiesNothing()
	if got := r.sql("SELECT string_agg(due::text, ' ') FROM out"); got != "2027-01-01" {
		t.Errorf("the sink has %s", got)
	}
}

func TestPostgresReloadHealsUnfitValues(t *testing.T) {
	t.Parallel()
	const mood, table = "CREATE TYPE mood AS ENUM ('sad');", "t (m mood PRIMARY KEY, s varchar(3))"
	r := newReplicated(t, mood+"CREATE TABLE "+table+"; INSERT INTO t VALUES ('sad', 'a')")
	r.declare("SET migration.auto = true;", []string{table}, "v", "SELECT a.m::text, b.s FROM t a JOIN t b USING (m)")
	r.replace("CREATE TABLE", mood+"CREATE TABLE")
	r.catchesUp()
	r.start()
	for _, c := range []struct{ alter, write, was, is string }{
		{"ALTER TYPE mood ADD VALUE 'ok'", "INSERT INTO t VALUES ('ok', 'b')", "('sad')", "('sad', 'ok')"},
		{"ALTER TABLE t ALTER s TYPE varchar(9)", "UPDATE t SET s = 'longer'", "varchar(3)", "varchar(9)"},
	} {
		r.sql(c.alter, c.write)
		r.until("the view fails", func() bool { return strings.Contains(r.difference(), "view_failed") })
		r.replace(c.was, c.is)
		r.does("reload")
		r.follows()
	}
}

// Raising a limit of a column that no view reads needs no migration, so the earlier batches must still verify.
func TestPostgresValuesBeyondALimitOutlastIt(t *testing.T) {
	t.Parallel()
	const wide = "t (id bigint PRIMARY KEY, m mood, ms mood[], s text, n numeric(9,2), ns bigint[])"
	const narrow = "t (id int PRIMARY KEY, m mood, ms mood[], s varchar(3), n numeric(3,2), ns int[])"
	r := newReplicated(t, "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE "+wide+
		"; INSERT INTO t VALUES (5000000000, 'ok', '{sad,ok}', 'longer', 123.5, '{6000000000}')")
	r.declare("", []string{narrow}, "v", "SELECT count(*) AS n FROM t")
	r.replace("CREATE TABLE", "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE")
	r.catchesUp()
	values := []string{"5000000000", "{sad,ok}", "longer", "123.50", "{6000000000}"}
	for _, column := range []string{"id", "m", "ms", "s", "n", "ns"} {
		if code, out, _ := r.command("query", "--sql", "SELECT "+column+" FROM t"); code == 0 {
			t.Errorf("column %s can be read:\n%s", column, out)
		}
	}
	r.replace("('sad')", "('sad', 'ok')")
	r.replace(narrow, wide)
	r.catchesUp()
	r.tells(r.succeeds("query", "--sql", "TABLE t"), values...)
	r.tells(r.does("replay", "--verify", "--from", "1"), "final state equal")
}
