//go:build realsql

package pgtables_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// This file checks the valid values of the database that a declared type cannot hold.

// failsOnly catches up, and checks that one view fails and that the others equal the database.
func failsOnly(r *e2e.Replicated, view string, texts ...string) {
	r.T.Helper()
	others := *r
	others.Views = maps.Clone(r.Views)
	delete(others.Views, view)
	others.CatchesUp()
	r.FailsWith(batch.CodeViewFailed, "query", view).Says(texts...)
}

func TestPostgresUnfitValuesFailOnlyTheirReaders(t *testing.T) {
	t.Parallel()
	for name, key := range map[string]string{"key": ", PRIMARY KEY (id)", "unfit key": ", PRIMARY KEY (due)", "no key": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			table := "t (id int, due date, grid int[], far numeric, n int" + key + ")"
			r := e2e.NewReplicated(t, "CREATE TABLE "+table+`; ALTER TABLE t REPLICA IDENTITY FULL, ADD note text DEFAULT 'x';
				INSERT INTO t VALUES (1, '2026-05-01', '{{1},{2}}', 'Infinity', 1), (2, '20266-05-02', NULL, 1, 2)`)
			views := []string{
				"dates", "SELECT due::text, count(*) AS c FROM t GROUP BY due", "total", "SELECT sum(n) AS n FROM t",
				"first", "SELECT due::text FROM t WHERE id = 1", "numbers", "SELECT n FROM t",
			}
			r.Declare("", []string{table}, views...)
			failsOnly(r, "dates", "column due", "20266-05-02")
			r.FailsWith(batch.CodeViewFailed, "query", "t").Says("cannot hold the value")
			r.FailsWith(batch.CodeViewFailed, "query", "--sql", "SELECT id FROM t WHERE due > '2027-01-01'").Says("20266")
			r.Tells(r.Succeeds("query", "--sql", "SELECT sum(n) * 111 FROM t"), "333")

			r.SQL("UPDATE t SET due = '20267-05-02', n = 5 WHERE id = 2")
			failsOnly(r, "dates", "20267-05-02")
			r.Tells(r.Does("replay", "--verify"), "equal")

			// New views are filled from the stored rows, and a new column rewrites them.
			r.Declare("", []string{table}, append(views[2:], "latest", "SELECT max(due)::text AS due FROM t")...)
			r.Does("migrate", "--drop", "dates", "--backfill", "latest")
			failsOnly(r, "latest", "20267-05-02")
			if key != "" {
				r.Replace("n int", "n int, note text")
				r.Does("migrate")
				failsOnly(r, "latest", "20267-05-02")
			}

			r.SQL("UPDATE t SET due = '2026-05-02' WHERE id = 2")
			r.CopiesNothing()
			r.SQL("INSERT INTO t VALUES (3, '0044-03-15 BC')")
			failsOnly(r, "latest", "0044-03-15 BC")
			r.SQL("DELETE FROM t WHERE id = 3")
			r.CopiesNothing()
			r.Tells(r.Does("replay", "--verify"), "equal")
		})
	}
}

func TestPostgresUnfitNumberInAKey(t *testing.T) {
	t.Parallel()
	const table = "t (id numeric PRIMARY KEY, n int)"
	r := e2e.NewReplicated(t, "CREATE TABLE "+table+"; INSERT INTO t VALUES (1, 1), ('Infinity', 2)")
	r.Declare("", []string{table}, "ids", "SELECT id::text FROM t", "total", "SELECT sum(n) AS n FROM t")
	failsOnly(r, "ids", "Infinity")
	r.FailsWith(batch.CodeViewFailed, "query", "--sql", "SELECT n FROM t WHERE id > 5").Says("Infinity")
	r.SQL("UPDATE t SET id = 2 WHERE n = 2")
	r.CopiesNothing()
}

func TestPostgresUnfitValueHoldsItsSink(t *testing.T) {
	t.Parallel()
	const table, out = "t (id int PRIMARY KEY, due date, other date)", "CREATE TABLE out (id int PRIMARY KEY, due date)"
	r := e2e.NewReplicated(t, out+"; CREATE TABLE "+table+"; INSERT INTO t VALUES (1, '2026-01-01', '20266-01-01')")
	r.Declare(out+" WITH (connector = 'postgres', table = 'out'); INSERT INTO out SELECT id, due FROM t;", []string{table})
	r.Run(0)
	r.SQL("UPDATE t SET due = other")
	r.Tells(r.Run(4), "the server keeps its log", r.Slot())
	r.HaltsWith(batch.CodeBadRecord).Says("sink out is held", "column due", "20266-01-01")
	r.SQL("UPDATE t SET due = '2027-01-01'")
	r.CopiesNothing()
	if got := r.SQL("SELECT string_agg(due::text, ' ') FROM out"); got != "2027-01-01" {
		t.Errorf("the sink has %s", got)
	}
}

func TestPostgresReloadHealsUnfitValues(t *testing.T) {
	t.Parallel()
	const mood, table = "CREATE TYPE mood AS ENUM ('sad');", "t (m mood PRIMARY KEY, s varchar(3))"
	r := e2e.NewReplicated(t, mood+"CREATE TABLE "+table+"; INSERT INTO t VALUES ('sad', 'a')")
	r.Declare("SET migration.auto = true;", []string{table}, "v", "SELECT a.m::text, b.s FROM t a JOIN t b USING (m)")
	r.Replace("CREATE TABLE", mood+"CREATE TABLE")
	r.CatchesUp()
	r.Start()
	for _, c := range []struct{ alter, write, was, is string }{
		{"ALTER TYPE mood ADD VALUE 'ok'", "INSERT INTO t VALUES ('ok', 'b')", "('sad')", "('sad', 'ok')"},
		{"ALTER TABLE t ALTER s TYPE varchar(9)", "UPDATE t SET s = 'longer'", "varchar(3)", "varchar(9)"},
	} {
		r.SQL(c.alter, c.write)
		r.Until("the view fails", func() bool { return strings.Contains(r.Difference(), "view_failed") })
		r.Replace(c.was, c.is)
		r.Does("reload")
		r.Follows()
	}
}

// Raising a limit of a column that no view reads needs no migration, so the earlier batches must still verify.
func TestPostgresValuesBeyondALimitOutlastIt(t *testing.T) {
	t.Parallel()
	const wide = "t (id bigint PRIMARY KEY, m mood, ms mood[], s text, n numeric(9,2), ns bigint[])"
	const narrow = "t (id int PRIMARY KEY, m mood, ms mood[], s varchar(3), n numeric(3,2), ns int[])"
	r := e2e.NewReplicated(t, "CREATE TYPE mood AS ENUM ('sad', 'ok'); CREATE TABLE "+wide+
		"; INSERT INTO t VALUES (5000000000, 'ok', '{sad,ok}', 'longer', 123.5, '{6000000000}')")
	r.Declare("", []string{narrow}, "v", "SELECT count(*) AS n FROM t")
	r.Replace("CREATE TABLE", "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE")
	r.CatchesUp()
	values := []string{"5000000000", "{sad,ok}", "longer", "123.50", "{6000000000}"}
	for _, column := range []string{"id", "m", "ms", "s", "n", "ns"} {
		if code, out, _ := r.Command("query", "--sql", "SELECT "+column+" FROM t"); code == 0 {
			t.Errorf("column %s can be read:\n%s", column, out)
		}
	}
	r.Replace("('sad')", "('sad', 'ok')")
	r.Replace(narrow, wide)
	r.CatchesUp()
	r.Tells(r.Succeeds("query", "--sql", "TABLE t"), values...)
	r.Tells(r.Does("replay", "--verify", "--from", "1"), "final state equal")
}
