//go:build realsql

package pgviews_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const icuEnglish = "LOCALE_PROVIDER icu ICU_LOCALE 'en-US'"

// replicatedWith is e2e.NewReplicated for an empty database with some options of CREATE DATABASE.
func replicatedWith(t *testing.T, options ...string) *e2e.Replicated {
	t.Helper()
	r := new(*e2e.NewReplicated(t, "")) // a copy, because the original cleans up its own database
	if slices.Contains(options, icuEnglish) && r.SQL("SELECT current_setting('server_version_num')::int < 150000") == "t" {
		t.Skip("a database with ICU needs PostgreSQL 15")
	}
	r.URL = r.Server.Database(t, options...)
	r.PipelineURL = r.URL
	t.Cleanup(r.DropSlots)
	return r
}

const visitsTable = "visits (id int PRIMARY KEY, at timestamptz, who text)"

var viewsOfVisits = []string{
	"days", "SELECT at::date::text AS day FROM visits",
	"over_days", "SELECT count(DISTINCT day) AS n FROM days",
	"cased", "SELECT lower(who), upper(who) FROM visits",
	"first", "SELECT min(who) FROM visits",
	"neutral", `SELECT (at AT TIME ZONE 'Asia/Tokyo')::text AS there FROM visits
		WHERE at + interval '1 hour' > '2020-01-01 00:00+00' AND who LIKE '%e'`,
}

func TestPostgresRefusesSettingsThatTheFileLacks(t *testing.T) {
	t.Parallel()
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	setZone := "ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())") + " SET timezone = "
	r.SQL("CREATE TABLE "+visitsTable, "CREATE VIEW days AS "+viewsOfVisits[1],
		"INSERT INTO visits VALUES (1, '2026-07-01 23:30+00', 'Éße'), (2, NULL, 'Zoe')")
	declare := func(settings string) { r.Declare(settings, []string{visitsTable}, viewsOfVisits...) }
	declare("")
	r.SQL(setZone + "'Etc/GMT'")
	r.Lacks(r.Examined(1), "time zone")

	r.SQL(setZone + "'Europe/London'")
	declare("SET timezone = 'UTC'; SET lc_ctype = 'C'; SET lc_collate = 'C';")
	r.Lacks(r.Examined(0), "view days", "view cased")
	declare("SET timezone = 'UTC'; SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'C';")
	r.Examined(0, "case rules of ICU, so the rows of view cased")

	declare("")
	for _, messages := range []string{r.Run(2), r.Examined(1)} {
		r.Tells(messages, "so the rows of view days, view over_days can differ", "SET timezone = 'Europe/London'",
			"so the rows of view cased can differ", "lc_ctype", "view first", "SET lc_collate = 'en-US-x-icu'")
	}
	r.LeavesNothing()

	declare("SET timezone = 'Europe/London'; SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu';")
	r.Lacks(r.CatchesUp()+r.Examined(0), "can differ")
}

func TestPostgresKeepsTheRowsOfAStoreThatNamesItsSettings(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+visitsTable+"; INSERT INTO visits VALUES (1, '2026-07-01 23:30+00', 'Zoe')")
	views := []string{"days", viewsOfVisits[1], "first", "SELECT min(who) FROM visits"}
	r.Declare("", []string{visitsTable}, views...)
	r.CatchesUp()
	r.SQL("ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())") + " SET timezone = 'Europe/London'")
	r.Refused(2, "view days", "'UTC' to keep these rows")
	r.Holds("days", "2026-07-01")

	r.Declare("SET timezone = 'UTC'; SET lc_collate = 'C';", []string{visitsTable}, views...)
	r.Lacks(r.Run(0), "is copied")
	r.Holds("days", "2026-07-01")
}

func TestPostgresRefusesToReloadAViewThatWouldDiffer(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+visitsTable+"; INSERT INTO visits VALUES (1, '2026-07-01 23:30+00', 'Zoe')")
	r.SQL("ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())") + " SET timezone = 'Europe/London'")
	r.Declare("", []string{visitsTable}, "ids", "SELECT id FROM visits")
	r.CatchesUp()
	r.Start()
	r.SQL("INSERT INTO visits VALUES (2, '2026-07-02 23:30+00', 'Ann')") // only the running pipeline can show it
	r.Follows()
	r.AddView("days", viewsOfVisits[1])
	r.FailsWith(batch.CodePlanChanged, "reload").Says("view days", "SET timezone = 'Europe/London'")
	r.Add("SET timezone = 'Europe/London';")
	r.Does("reload")
	r.Follows()
}

func TestPostgresSuspendsOnlyTheTablesOfAViewThatWouldDiffer(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE "+visitsTable)}
	alter := "ALTER DATABASE " + f.SQL("SELECT quote_ident(current_database())")
	f.SQL("INSERT INTO visits VALUES (1, '2026-07-01 23:30+00', 'Zoe')", alter+" SET timezone = 'Europe/London'")
	f.Declare(followSoon, []string{visitsTable, e2e.OrdersTable}, "days", viewsOfVisits[1], "revenue", e2e.RevenueByCustomer)
	f.launch()
	f.answers("TABLE days", true, "SET timezone = 'Europe/London'")
	f.answers("TABLE revenue", false, "c2")
	f.SQL(alter + " SET timezone = 'UTC'")
	f.answers("TABLE days", false, "2026-07-01")
}

const (
	createVisits = "CREATE TABLE " + visitsTable + "; INSERT INTO visits VALUES (1, '2026-07-01 23:30+00', 'Zoe')"
	visitsByDay  = "SELECT at::date::text AS day, count(*) AS n FROM visits GROUP BY at::date"
	allVisits    = "SELECT count(*) AS n FROM visits"
)

func alterZone(r *e2e.Replicated, zone string) {
	r.SQL("ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())") + " SET timezone = '" + zone + "'")
}

func TestPostgresRefusesAnEditThatWouldSuspendAFollowedTable(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.NewReplicated(t, createVisits)}
	alterZone(f.Replicated, "Asia/Tokyo")
	f.Declare(followSoon, []string{visitsTable}, "counted", allVisits)
	f.CatchesUp()
	f.serve()
	f.Follows()
	f.AddView("days", visitsByDay)
	f.FailsWith(batch.CodePlanChanged, "reload").Says("view days", "SET timezone = 'Asia/Tokyo'")
	f.SQL("INSERT INTO visits VALUES (2, NULL, 'Al')")
	f.answers("TABLE counted", false, "2")
	f.Add("SET timezone = 'Asia/Tokyo';")
	f.Does("reload")
	f.answers("TABLE days", false, "2026-07-02")
}

func TestPostgresAppliesAnEditBesideADifferenceThatItDoesNotCause(t *testing.T) {
	t.Parallel()
	f := &following{Replicated: e2e.NewReplicated(t, e2e.CreateShop+";"+createVisits)}
	f.Declare(followSoon, []string{visitsTable, e2e.OrdersTable}, "days", visitsByDay)
	f.CatchesUp()
	f.serve()
	f.Follows()
	alterZone(f.Replicated, "Asia/Tokyo")
	f.AddView("revenue", e2e.RevenueByCustomer)
	f.Does("reload")
	f.answers("TABLE revenue", false, "c2")
}

func TestPostgresFollowsAViewThatDependsOnTheZone(t *testing.T) {
	t.Parallel()
	const unsupported = "AAA-9BBB,M3.2.0,M11.1.0"
	for _, zone := range []string{"Asia/Tokyo", unsupported} {
		r := e2e.NewReplicated(t, createVisits+"; CREATE SCHEMA reports; CREATE VIEW reports.counted AS "+allVisits)
		alterZone(r, zone)
		f := followReports(r, "")
		f.serve()
		f.SQL("CREATE VIEW reports.days AS " + visitsByDay)
		if zone == unsupported {
			f.withholds("reports.days", "which is not supported")
		} else {
			f.Tells(rowsAfter(f.Job, "now", "reports.days"), "2026-07-02")
		}
		f.deploys("INSERT INTO visits VALUES (2, NULL, 'Al')", "reports.counted")
	}
}

func TestPostgresInitLeavesOutViewsThatWouldBeRefused(t *testing.T) {
	t.Parallel()
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL(`CREATE COLLATION folding (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
		CREATE TABLE things (id int PRIMARY KEY, d date, kind text COLLATE folding);
		INSERT INTO things VALUES (1, '2026-02-01', 'a'), (2, NULL, 'A');
		CREATE VIEW dates AS SELECT d::text FROM things;
		CREATE VIEW kinds AS SELECT count(DISTINCT kind) FROM things;
		CREATE VIEW copied AS SELECT id, kind FROM things`,
		"ALTER DATABASE "+r.SQL("SELECT quote_ident(current_database())")+" SET datestyle = German")
	_, messages := r.Initialize("--views")
	r.Tells(messages, "view dates: the pipeline writes values as text", "view kinds: it compares column kind")
	r.Views["copied"] = "TABLE copied"
	r.CatchesUp()

	r.AddView("kinds", "SELECT count(DISTINCT kind) FROM things")
	r.HaltsWith(batch.CodePlanChanged).Says("collation folding", "view kinds", "compare_as_text")
	r.ReplaceInFile("connector = 'postgres'", "connector = 'postgres', compare_as_text = true")
	r.Run(0)
	r.Holds("kinds", "2")
}

func TestPostgresWarnsASessionInAnotherZone(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, "CREATE TABLE "+visitsTable)
	r.Declare("SET timezone = 'America/New_York'; CREATE VIEW hours AS SELECT extract(hour FROM at) FROM visits;",
		[]string{visitsTable}, viewsOfVisits...)
	r.Run(0)
	r.Start(e2e.AnyPostgresPort)
	var notices []string
	config := r.Job.Session().Config()
	config.OnNotice = func(_ *pgconn.PgConn, n *pgconn.Notice) {
		if strings.Contains(n.Message, "zone") {
			notices = append(notices, n.Message)
		}
	}
	conn, err := pgx.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	for _, c := range []struct{ statements, want string }{
		{"TABLE days", ""},
		{"SET timezone = 'US/Eastern'; TABLE days", ""},
		{"SET timezone = 'America/Panama'; TABLE neutral; TABLE cased; SELECT at::date FROM visits", ""},
		{"TABLE days", "view days is computed in the time zone America/New_York"},
		{"TABLE days", ""},
		{"SELECT (TABLE over_days)", "view over_days is"},
		{"SET timezone = 'UTC'; TABLE hours", "view hours is"},
	} {
		notices = nil
		if _, err := conn.Exec(t.Context(), c.statements); err != nil {
			t.Fatalf("%s: %v", c.statements, err)
		}
		if got := strings.Join(notices, "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%s: got the warnings %q, want %q", c.statements, got, c.want)
		}
	}
}

// TestPostgresWarnsAQueryThatApproximatesICU has the known differences.
func TestPostgresHasTheCaseRulesOfICU(t *testing.T) {
	t.Parallel()
	const words = "Straße|ßa ﬁn|ΟΔΟΣ ΟΔΟΣ.|Σ|ΑΣΑ|άλφα ή Μάιος|İSTANBUL ıi I|ǆa ŉ|ijs IJZER|Ìx|o'neil mc-DONALD|1st 2ND a1b|" +
		"foo_bar _x|a.b a..b example.com|$x +y (z) 'q'|3.5kg 1,5m 1.a|中a文b|ÉCOLE d’été|привет МИР|"
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL(`CREATE TABLE words (id serial PRIMARY KEY, w text, loud text GENERATED ALWAYS AS (upper(w)) STORED);
		INSERT INTO words (w) SELECT unnest(string_to_array($$` + words + `$$, '|'));
		CREATE VIEW cased AS SELECT id, lower(w), upper(w), initcap(w), loud, w ILIKE '%ος %' AS alike,
			w ILIKE ANY (ARRAY['%ος.', loud]) AS any_alike, upper(w COLLATE "C") AS plain FROM words`)
	r.Initialize("--views")
	r.Views["cased"] = "TABLE cased"
	log := r.CatchesUp()
	r.Lacks(log, "can differ")
	r.Tells(log, "approximates ICU for initcap", "texts of view cased")

	r.Start(e2e.AnyPostgresPort)
	ours, theirs := r.Job.Session(), r.Session()
	for _, language := range []string{"en-US", "de", "tr", "nl"} {
		for _, function := range []string{"lower", "upper", "initcap"} {
			query := "SELECT " + function + `(w COLLATE "` + language + `-x-icu") FROM words ORDER BY id`
			if got, want := rowsOrCode(t, ours, query), rowsOrCode(t, theirs, query); got != want || want[0] != '[' {
				t.Errorf("%s\n got %s\nwant %s", query, got, want)
			}
		}
	}
}

// ICU 72 begins a word after a colon, and later versions do not. No one result is right, so every reader is warned.
func TestPostgresWarnsAQueryThatApproximatesICU(t *testing.T) {
	t.Parallel()
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL("CREATE TABLE "+visitsTable, "INSERT INTO visits VALUES (1, NULL, 'a:b')")
	r.Declare("SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu'; CREATE VIEW plain AS SELECT initcap(who) FROM visits;",
		[]string{visitsTable}, "ids", "SELECT id FROM visits")
	r.Tells(r.CatchesUp(), "texts of view plain")
	for _, c := range []struct {
		value, ours string
		other       string // what some version of ICU gives instead, if any does
	}{
		{"initcap(who)", "A:B", "A:b"},
		{"initcap('a:b')", "A:B", "A:b"},
		{`upper('ή' COLLATE "el-x-icu")`, "Η", "Ή"},
		{`lower('İ' COLLATE "lt-x-icu")`, "i\u0307\u0307", "i\u0307"},
		{`initcap(who COLLATE "C")`, "A:B", ""},
		{"upper(who) || lower(who)", "A:Ba:b", ""},
	} {
		query := "SELECT " + c.value + " FROM visits"
		if theirs := r.SQL("SELECT normalize((" + query + "))"); theirs != c.ours && theirs != c.other {
			t.Errorf("%s is %+q in PostgreSQL, want %+q or %+q", c.value, theirs, c.ours, c.other)
		}
		_, out, warnings := r.Command("query", "--sql", query)
		r.Tells(out, c.ours)
		if strings.Contains(warnings, "approximates ICU") != (c.other != "") {
			t.Errorf("%s has the warnings %q", c.value, warnings)
		}
	}
	_, _, warnings := r.Command("query", "--sql", "TABLE plain")
	r.Tells(warnings, "approximates ICU")
}

func TestPostgresComparesTheCaseRulesOfAColumn(t *testing.T) {
	t.Parallel()
	const table = `words (id int PRIMARY KEY, a text COLLATE "C", b text COLLATE "tr-x-icu", c text, unread text COLLATE "C")`
	const settings = "SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu';"
	views := []string{"cased", "SELECT upper(a) a, upper(b) b, upper(c) c FROM words", "copied", "SELECT a FROM words"}
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL("CREATE TABLE "+table, "INSERT INTO words VALUES (1, 'éßi', 'éßi', 'éßi')")
	r.Declare(settings, []string{`words (id int PRIMARY KEY, a text, b text, c text COLLATE "C.utf8", unread text)`}, views...)
	for _, messages := range []string{r.Examined(1), r.Run(2)} {
		for _, name := range []string{"C", "tr-x-icu", "en-US"} {
			r.Tells(messages, "collation "+name+", and other case rules in the pipeline, so the rows of view cased can")
		}
		r.Lacks(messages, "unread of public.words has the collation C, and other case")
	}
	r.Declare(settings+"SET migration.auto = true;", []string{table}, views...)
	r.Lacks(r.CatchesUp(), "case rules")
}

// Exactly those views are named whose rows the setting changes in PostgreSQL.
func TestPostgresRefusesItsStylesOfText(t *testing.T) {
	t.Parallel()
	const table = "things (id int PRIMARY KEY, d date, at timestamptz, i interval, b bytea, f float8, r daterange, " +
		"s spans, ds days[], n counts)"
	r := e2e.NewReplicated(t, "CREATE TYPE spans AS RANGE (subtype = interval); CREATE TYPE days AS RANGE (subtype = date);"+
		"CREATE TYPE counts AS RANGE (subtype = int); CREATE TABLE "+table+
		"; INSERT INTO things VALUES (1, '2026-02-01', now(), '3 days', 'ab', pi(), '[2026-02-01,)', "+
		"'[3 days,)', ARRAY[days('2026-02-01', NULL)], '[1,2)')")
	var views []string
	for i, value := range []string{
		"d::text", "at::varchar", "'on ' || d", "concat(i, f)", "format('%s', at)", "array_to_string(ARRAY[d], ',')",
		"ARRAY[i]::text", "to_jsonb(d)", "to_json(i)", "jsonb_agg(i)", "to_jsonb(things)", "r::text", "b::text",
		"interval '1 day'::text", "to_char(d + i, 'YYYY')", "length(b || b)", "cardinality(ARRAY[d] || d)",
		"s::text", "to_json(ds)", "n::text", "extract(epoch FROM i + '-1 day 2 hours')", "extract(epoch FROM i + '-1 day +2 hours')",
		"extract(epoch FROM i + '-12 days')", "extract(epoch FROM interval '-1 2:03' day to minute)",
		"extract(epoch FROM (-id || ' 2:00')::interval)",
	} {
		views = append(views, fmt.Sprintf("v%02d", i), "SELECT ("+value+")::text AS x FROM things")
	}
	alter := "ALTER DATABASE " + r.SQL("SELECT quote_ident(current_database())")
	r.Declare("", []string{table}, views...)
	usual := r.Session()
	for _, setting := range []string{
		"intervalstyle = sql_standard",
		"datestyle = 'ISO, DMY'", "intervalstyle = iso_8601", "bytea_output = escape", "extra_float_digits = 0", "datestyle = German",
	} {
		r.SQL(alter+" RESET ALL", alter+" SET "+setting)
		_, messages, _ := r.Command("doctor", "--timeout", e2e.Patience.String())
		changed := r.Session()
		for name, query := range r.Views {
			differs := rowsOrCode(t, usual, query) != rowsOrCode(t, changed, query)
			if strings.Contains(messages, "view "+name) != differs {
				t.Errorf("with %s, %s has other rows: %t, but doctor says:\n%s", setting, query, differs, messages)
			}
		}
	}
	r.Tells(r.Run(2), "SET datestyle = 'ISO' to keep")
	r.Declare("SET datestyle = 'ISO';", []string{table}, views...)
	r.Lacks(r.Run(0), "datestyle")
	r.ReplaceInFile("'ISO'", "German")
	r.Tells(r.Run(2), "only 'ISO' is supported")
}

func TestPostgresHasTheCitextAndTheClassesOfItsProvider(t *testing.T) {
	t.Parallel()
	check := func(t *testing.T, provider, columns string) {
		r := replicatedWith(t, testenv.CollationC, provider)
		r.SQL(`CREATE EXTENSION citext; CREATE TABLE words (id serial PRIMARY KEY, w text, c citext);
			INSERT INTO words (w, c) SELECT w, w
				FROM unnest('{ΟΔΟΣ,οδος,οδοσ,İ,i,I,ı,ßa ﬁn,SS,o''neil a_b 1ST,a@b:c}'::text[]) w;
			INSERT INTO words (w) SELECT string_agg(chr(n), '') FROM generate_series(1, 1800) n
				WHERE n <> 661 AND n NOT BETWEEN 867 AND 879; -- their classes depend on the version of Unicode
			CREATE VIEW grouped AS SELECT min(id), count(*) FROM words GROUP BY c;
			CREATE VIEW cased AS SELECT id, c = 'οδος' AS equal, w ~* '^(οδος|i|ß)' AS matches,
				` + columns + ` FROM words WHERE id < 12;
			CREATE VIEW classes AS SELECT id, k, md5(regexp_replace(w, '[[:' || k || ':]]', '', 'g'))
				FROM words, unnest('{alpha,alnum,word,digit,space,upper,lower}'::text[]) k`)
		r.Initialize("--views")
		for _, view := range []string{"grouped", "cased", "classes"} {
			r.Views[view] = "TABLE " + view
		}
		r.Lacks(r.CatchesUp(), "can differ", "approximates")
	}
	t.Run("icu", func(t *testing.T) { check(t, icuEnglish, "upper(w)") })
	t.Run("builtin", func(t *testing.T) {
		if e2e.NewReplicated(t, "").SQL("SELECT count(*) FROM pg_collation WHERE collname = 'pg_unicode_fast'") == "0" {
			t.Skip("pg_unicode_fast needs PostgreSQL 18")
		}
		check(t, "LOCALE_PROVIDER builtin BUILTIN_LOCALE 'PG_UNICODE_FAST'", "upper(w), lower(w), initcap(w)")
	})
}

func TestPostgresHasTheOrderOfICUWithoutItsCaseRules(t *testing.T) {
	t.Parallel()
	r := replicatedWith(t, "TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'")
	if r.SQL("SELECT count(*) FROM pg_collation WHERE collprovider = 'i'") == "0" {
		t.Skip("the server was built without ICU")
	}
	r.SQL("CREATE TABLE "+visitsTable, "INSERT INTO visits VALUES (1, NULL, 'éße')")
	r.Declare("SET lc_ctype = 'C.UTF-8'; SET lc_collate = 'en-US-x-icu';", []string{visitsTable},
		"cased", `SELECT upper(who), upper(who COLLATE "de-x-icu") AS named FROM visits`)
	r.Examined(0, "SET lc_ctype = 'en_US.UTF-8'")
	r.ReplaceInFile("C.UTF-8", "en_US.UTF-8")
	r.Lacks(r.CatchesUp(), "case rules")
	r.Holds("--sql=SELECT upper(who) FROM visits", "ÉßE")
}
