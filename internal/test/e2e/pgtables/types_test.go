//go:build realsql

package pgtables_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/postgres"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/internal/test/e2e"
)

// This file checks declared types against those of the database.

func TestPostgresRefusesTypesThatChangeValues(t *testing.T) {
	t.Parallel()
	cases := []struct{ is, declared, says string }{
		{"numeric", "numeric(12,2)", "would round"},
		{"numeric(12,3)[]", "numeric(12,2)[]", "would round"},
		{"price", "numeric(12,2)", "would round"},
		{"bigint", "float8", "would round"},
		{"numeric", "float8", "would round"},
		{"float8", "real", "would round"},
		{"timestamp", "timestamp(3)", "would round"},
		{"timestamp", "date", "would drop the time of day"},
		{"timestamptz", "timestamp", "would drop the time zone"},
		{"timetz", "time", "would drop the time zone"},
		{"text", "bytea", "would take its backslashes"},
		{"varchar(3)", "char(3)", "would ignore its trailing spaces"},
		{"mood", "mood", "has its labels in another order"},
		{"price", "numeric(14,4)", ""},
		{"numeric(5,0)", "float8", ""},
		{"int", "numeric(12,2)", ""},
		{"timestamp(3)", "timestamptz(3)", ""},
		{"timetz", "text", ""},
	}
	var actual, declared string
	for i, c := range cases {
		actual, declared = actual+fmt.Sprintf(", c%d %s", i, c.is), declared+fmt.Sprintf(", c%d %s", i, c.declared)
	}
	r := e2e.NewReplicated(t, "CREATE DOMAIN price AS numeric(12,4); CREATE TYPE mood AS ENUM ('sad', 'happy'); "+
		"CREATE TABLE t (id text PRIMARY KEY"+actual+")")
	r.Declare("", []string{"t (id int PRIMARY KEY" + declared + ")"})
	r.Replace("CREATE TABLE", "CREATE TYPE mood AS ENUM ('happy', 'sad'); CREATE TABLE")
	log := r.Run(2)
	r.Tells(log, "could take different keys for the same")
	for i, c := range cases {
		_, line, named := strings.Cut(log, fmt.Sprintf("column c%d of", i))
		line, _, _ = strings.Cut(line, "column c")
		if named != (c.says != "") || !strings.Contains(line, c.says) {
			t.Errorf("%s as %s: got %q, want %q", c.is, c.declared, line, c.says)
		}
	}
	r.LeavesNothing()

	type row struct {
		ID string
		C0 float64
	}
	p := engine.New("shop")
	engine.Replicate[string, row](p, "t", postgres.Database{URL: r.URL}.Table("t"), "id")
	e2e.GoJob(t, p).HaltsWith(batch.CodeConfiguration).Says("column c0", "would round", "decimal")
}

// These changes rewrite nothing, so they must not stop the run before a value needs them.
func TestPostgresWarnsOfTypesThatHaveGrown(t *testing.T) {
	t.Parallel()
	const mood, table = "CREATE TYPE mood AS ENUM ('sad');", "t (id int PRIMARY KEY, m mood, s varchar(3), n numeric(5,2))"
	r := e2e.NewReplicated(t, mood+"CREATE TABLE "+table)
	r.Declare("", []string{table}, "v", "SELECT id, m::text FROM t")
	r.Replace("CREATE TABLE", mood+"CREATE TABLE")
	if log := r.CatchesUp(); strings.Contains(log, "declared type") {
		t.Errorf("equal types got a warning:\n%s", log)
	}
	r.SQL("ALTER TYPE mood ADD VALUE 'happy'; ALTER TABLE t ALTER s TYPE varchar(9), ALTER n TYPE numeric(9,2)")
	r.Tells(r.CopiesNothing(), "lacks the label 'happy'", "varchar(3) is too small", "numeric(5,2) is too small")

	r.SQL("INSERT INTO t VALUES (1, 'happy', 'longer')")
	r.Run(0)
	r.FailsWith(batch.CodeViewFailed, "query", "v").Says("happy")
	r.Replace("('sad')", "('sad', 'happy')")
	r.Does("migrate")
	r.CopiesNothing()
}

// A type that the first copy would refuse is refused later too, before a row is read by it.
func TestPostgresRefusesATypeThatChangesWithoutARewrite(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ was, is, first, second, view, says string }{
		{"numeric(12,2)", "numeric", "1", "0.004", "SELECT (sum(x) * 1000)::int AS n FROM t", "would round"},
		{"timestamp", "timestamptz", "2026-01-01", "2026-01-02", "SELECT extract(epoch FROM x)::bigint AS n FROM t", "time zone"},
	} {
		t.Run(c.is, func(t *testing.T) {
			t.Parallel()
			table := "t (id int PRIMARY KEY, x " + c.was + ")"
			r := e2e.NewReplicated(t, "CREATE TABLE "+table)
			r.Declare(e2e.CheckNever, []string{table}, "v", c.view)
			r.CatchesUp()
			p := r.Spawn(r.RunArgs()...)
			r.SQL("INSERT INTO t VALUES (1, '" + c.first + "')")
			r.Follows()
			r.SQL("SET timezone = 'UTC'; ALTER TABLE t ALTER x TYPE " + c.is + "; INSERT INTO t VALUES (2, '" + c.second + "')")
			r.AdviceIn(batch.CodeConfiguration, p.Exit(e2e.Patience), p.Log.String()).
				Says(c.says, "declare it as in the database")
			if rows := r.Rows("t"); len(rows) != 1 {
				t.Errorf("the table has %q", rows)
			}
			r.HaltsWith(batch.CodeConfiguration).Says(c.says)
			r.Replace("x "+c.was, "x "+c.is)
			r.HaltsWith(batch.CodePlanChanged).Follow("migrate")
			r.CatchesUp()
		})
	}
}

func TestPostgresRefusesTextThatMeansSomethingElse(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE EXTENSION citext; CREATE TYPE pair AS (a int, b int);
		CREATE TABLE t (id int PRIMARY KEY, mail text, p pair, ip inet, s text, code char(3));
		INSERT INTO t VALUES (1, 'B', '(,)', '9.0.0.1', 'x'), (2, 'b', '(1,2)', '10.0.0.1', 'y'), (3, 'a', NULL, NULL, 'z');
		UPDATE t SET code = s`)
	queries := []string{
		"SELECT count(DISTINCT mail) AS n FROM t",
		"SELECT count(*) AS n FROM (SELECT coalesce(mail, '') AS m FROM t UNION ALL SELECT mail FROM t) u GROUP BY m",
		"SELECT a.id FROM t a JOIN t b USING (mail)",
		"SELECT id FROM t WHERE mail IN ('b', 'c')",
		"SELECT id FROM t WHERE mail IN (SELECT mail FROM t WHERE id = 1)",
		"SELECT id FROM t WHERE mail LIKE 'b%'",
		"SELECT id FROM t WHERE mail ~ 'b'",
		"SELECT min(mail) AS m FROM t",
		"SELECT string_agg(s, '' ORDER BY mail, id) AS m FROM t",
		"SELECT id FROM t ORDER BY ip LIMIT 1",
		"SELECT id FROM t WHERE p IS NULL",
		"SELECT jsonb_typeof(to_jsonb(p)) AS j FROM t",
		"SELECT id FROM t WHERE code = 'x'",
		"SELECT id FROM t WHERE code LIKE 'x'",
		"SELECT id, mail, ip FROM t WHERE mail IS NOT NULL",
		"SELECT count(DISTINCT lower(mail)) AS m, count(DISTINCT ip) AS n, min(s) AS s FROM t",
		"SELECT id FROM t WHERE mail ILIKE 'b'",
	}
	var views []string
	for i, query := range queries {
		views = append(views, fmt.Sprintf("v%02d", i), query)
	}
	const caseRules = "SET lc_ctype = 'C';"
	refusesDifferences := func() {
		t.Helper()
		r.Declare(caseRules, []string{"t (id int PRIMARY KEY, mail text, p text, ip text, s text, code text)"}, views...)
		log := r.Refused(2, "set compare_as_text to true for the table")
		r.ReplaceInFile("connector = 'postgres'", "connector = 'postgres', compare_as_text = true")
		r.Run(0)
		for name, query := range r.Views {
			differs := !slices.Equal(e2e.SortedRows(t, r.Succeeds("query", name, "--format", "json")), r.Answer(query))
			if named := strings.Contains(log, "in view "+name); named != differs {
				t.Errorf("%s: differs %t, named %t\n%s", query, differs, named, log)
			}
		}
	}
	refusesDifferences()
	r.SQL("ALTER TABLE t ALTER mail TYPE citext")
	refusesDifferences()

	r.Does("detach")
	r.Job = r.Elsewhere()
	r.Declare(caseRules, []string{"t (id int PRIMARY KEY, mail citext)"},
		"v", "SELECT count(DISTINCT mail) AS m, count(DISTINCT mail::text) AS n FROM t")
	r.Lacks(r.CatchesUp(), "citext")

	job := func(db postgres.Database) *e2e.Job {
		type row struct {
			ID   int64
			Mail string
		}
		p := engine.New("mails")
		engine.Replicate[int64, row](p, "t", db.Table("t"), "id")
		return e2e.GoJob(t, p)
	}
	job(postgres.Database{URL: r.URL}).Refused(2, "column mail", "citext", "postgres.Database.CompareAsText")
	job(postgres.Database{URL: r.URL, CompareAsText: true}).Run(0)
}
