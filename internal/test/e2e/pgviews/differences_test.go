//go:build realsql

package pgviews_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// Exactly those views are named whose rows change in PostgreSQL if the table has the file's order.
func TestPostgresNoticesTheOrderOfColumnsThroughAStar(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE pairs (id int PRIMARY KEY, a int, b int); INSERT INTO pairs VALUES (1, 2, 3);
		CREATE SCHEMA declared; CREATE TABLE declared.pairs AS SELECT id, b, a FROM pairs`)
	var views []string
	for i, query := range []string{
		"SELECT to_json(s)::text AS x FROM (SELECT * FROM pairs) s",
		"WITH c AS (SELECT DISTINCT p.*, 1 AS n FROM pairs p) SELECT json_agg(s)::text AS x FROM (TABLE c) s",
		"SELECT to_json(j)::text AS x FROM (pairs JOIN (SELECT id FROM pairs) o USING (id)) j",
		"SELECT to_json(s)::text AS x FROM (TABLE pairs UNION TABLE pairs) s",
		"SELECT sum(a) AS x FROM (SELECT id, a, b FROM pairs UNION ALL TABLE pairs) s",
		"SELECT x FROM pairs p (id, x)",
		"SELECT to_jsonb(s)::text AS x FROM (SELECT * FROM pairs) s",
		"SELECT to_json(s)::text AS x FROM (SELECT a, b FROM (SELECT * FROM pairs) p) s",
	} {
		views = append(views, fmt.Sprint("v", i), query)
	}
	r.Declare(incomplete+"CREATE VIEW starred AS TABLE pairs; CREATE VIEW docs AS SELECT to_json(s) FROM starred s;",
		[]string{"pairs (id int PRIMARY KEY, b int, a int)"}, views...)
	messages := r.Examined(0)
	r.Tells(messages, "another in view docs")
	r.Lacks(messages, "view starred")
	for name, query := range r.Views {
		differs := r.SQL(query) != r.SQL(strings.ReplaceAll(query, "pairs", "declared.pairs"))
		if strings.Contains(messages, "view "+name) != differs {
			t.Errorf("%s has other rows: %t, but doctor says:\n%s", query, differs, messages)
		}
	}
}

func TestPostgresWarnsOfTheCaseRulesOfALanguage(t *testing.T) {
	t.Parallel()
	const table = `words (id int PRIMARY KEY, w text, el text COLLATE "el-x-icu", lt text COLLATE "lt-x-icu",
		g text COLLATE "tr-x-icu" GENERATED ALWAYS AS (w || 'i') STORED)`
	const settings = "SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu';"
	views := []string{"cased", "SELECT upper(w) w, upper(el) el, lower(lt) lt, upper(g) g FROM words"}
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL("CREATE TABLE "+table, "INSERT INTO words VALUES (1, 'a', 'άλφα', 'Ìx')")
	r.Declare(settings, []string{strings.NewReplacer("el-x", "en-x", "lt-x", "en-x", "tr-x", "en-x").Replace(table)}, views...)
	messages := r.Examined(0)
	for _, name := range []string{"el-x-icu", "lt-x-icu", "tr-x-icu"} {
		r.Tells(messages, name+", and other case rules in the pipeline, so the rows of view cased", `COLLATE "`+name)
	}
	r.Declare(strings.Replace(settings, "en-US", "el", 1), []string{table}, views...)
	r.Tells(r.Examined(0), "the case rules of another language")
	r.Declare(settings, []string{table}, views...)
	r.Lacks(r.CatchesUp(), "case rules")
}

// Exactly those queries are warned whose results differ from PostgreSQL's, although no view is affected.
func TestPostgresWarnsAnAdHocQueryOfItsSettings(t *testing.T) {
	t.Parallel()
	const (
		greek = `COLLATE "el-x-icu"`
		table = "things (id int PRIMARY KEY, d date, i interval, w text, el text " + greek +
			", g text " + greek + " GENERATED ALWAYS AS (w || 'ά') STORED)"
		warning = "the rows of this query can differ"
	)
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	alter := "ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())")
	r.SQL("CREATE TABLE "+table, "INSERT INTO things VALUES (1, '2026-02-01', '3 days', 'ά', 'άλφα')",
		alter+" SET intervalstyle = sql_standard")
	r.Declare("SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu';", []string{strings.ReplaceAll(table, greek, "")},
		"copied", "SELECT id, el FROM things")
	r.SQL("CREATE OR REPLACE VIEW copied AS SELECT id, el FROM things")
	r.Lacks(r.Run(0), "intervalstyle")
	_, _, offline := r.Command("query", "--sql", "SELECT i::text FROM things")
	r.Tells(offline, warning)

	r.Start(e2e.AnyPostgresPort)
	database := r.Session()
	config := r.Job.Session().Config()
	for query, differs := range map[string]bool{
		"SELECT i::text FROM things":                  true,
		"SELECT i + '-1 2:00' > '2 days' FROM things": true,
		"SELECT upper(el) FROM things":                true,
		"SELECT upper(el) FROM copied":                true,
		"SELECT id FROM things WHERE upper(g) = 'ΑΑ'": true,
		"SELECT upper(w), d::text FROM things":        false,
		"SELECT el, g, i > '-1 day' FROM things":      false,
	} {
		var notices string
		config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) { notices += n.Message }
		reader, err := pgx.ConnectConfig(t.Context(), config)
		if err != nil {
			t.Fatal(err)
		}
		ours, theirs := rowsOrCode(t, reader, query), rowsOrCode(t, database, query)
		if (ours != theirs) != differs || strings.Contains(notices, warning) != differs {
			t.Errorf("%s: got %q with the warnings %q, and PostgreSQL has %q", query, ours, notices, theirs)
		}
		if err := reader.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func TestPostgresStopsWarningAnAdHocQueryOfWhatTheFileSets(t *testing.T) {
	t.Parallel()
	const query = "SELECT at::text, upper(who) FROM visits"
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL("CREATE TABLE "+visitsTable, "ALTER DATABASE "+r.SQL("SELECT quote_ident(current_database())")+" SET datestyle = German")
	r.Declare("", []string{visitsTable}, "ids", "SELECT id FROM visits")
	r.Run(0)
	_, _, warnings := r.Command("query", "--sql", query)
	r.Tells(warnings, "SET datestyle = 'ISO'", "SET lc_ctype")
	r.Declare("SET datestyle = 'ISO'; SET lc_ctype = 'C';", []string{visitsTable}, "ids", "SELECT id FROM visits")
	r.Run(0)
	_, out, warnings := r.Command("query", "--sql", query)
	r.Tells(out, "upper")
	r.Lacks(warnings, "can differ")
}
