//go:build realsql && unix

package pgviews_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

// createOverloads has aggregates and window functions with the names of other functions.
const createOverloads = `CREATE EXTENSION citext;
	CREATE DOMAIN points AS int;
	CREATE TABLE t (id int PRIMARY KEY, big bigint, word text, name citext, score points);
	INSERT INTO t VALUES (2, 20, 'a', 'a', 1), (3, 30, 'b', 'B', 2), (4, 40, 'c', 'C', 3);
	CREATE AGGREGATE count(int) (sfunc = int4pl, stype = int);
	CREATE AGGREGATE max(int) (sfunc = int4pl, stype = int);
	CREATE AGGREGATE reverse(int) (sfunc = int4pl, stype = int);
	CREATE AGGREGATE sqrt(int) (sfunc = int4pl, stype = int);
	CREATE AGGREGATE concat(text) (sfunc = textcat, stype = text);
	CREATE AGGREGATE first_value(int) (sfunc = int4pl, stype = int);
	CREATE AGGREGATE count(*) (sfunc = int8inc, stype = bigint, initcond = 7);
	CREATE FUNCTION add_points(int, points) RETURNS int RETURN $1 + 2 * $2;
	CREATE AGGREGATE sum(points) (sfunc = add_points, stype = int, initcond = 0);
	CREATE FUNCTION twice(bigint) RETURNS bigint RETURN 2 * $1;
	CREATE AGGREGATE twice(int) (sfunc = int4pl, stype = int);
	CREATE FUNCTION lag(int) RETURNS int WINDOW LANGUAGE internal AS 'window_lead';`

func TestPostgresOverloadedAggregatesAreNotMistaken(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createReports+createOverloads)
	// create returns a view that has a call, and one that has it in the body of a function.
	create := func(name, call string) []string {
		query := "SELECT (" + call + ")::text AS x FROM t ORDER BY 1 LIMIT 1"
		r.SQL(fmt.Sprintf(`CREATE FUNCTION of_%[1]s() RETURNS text LANGUAGE sql AS '%[2]s';
			CREATE VIEW reports.%[1]s AS %[2]s;
			CREATE VIEW reports.%[1]s_within AS SELECT id, of_%[1]s() AS x FROM t`, name, query))
		return []string{"reports." + name, "reports." + name + "_within"}
	}
	var moved, refused []string
	for i, call := range []string{
		"count(big)", "count(*)", "pg_catalog.count(id)", "max(id)", "max(name)", "public.max(name)", "reverse(word)",
		"twice(big)", "lag(big) OVER (ORDER BY id)", "first_value(word) OVER (ORDER BY id)", "concat(word, id)",
	} {
		moved = append(moved, create(fmt.Sprint("moved", i), call)...)
	}
	for i, call := range []string{
		"count(id)", "count(id) OVER ()", "public.max(id)", "sqrt(id)", "concat(word)", "sum(score)", "twice(id)",
		"lag(id) OVER (ORDER BY id)", "first_value(id) OVER ()",
	} {
		refused = append(refused, create(fmt.Sprint("refused", i), call)...)
	}
	r.SQL("CREATE VIEW reports.summed AS SELECT sum(id) AS x FROM t") // only the database can tell an int from points
	moved = append(moved, "reports.summed")

	_, notes := r.Initialize("--views")
	for pair := range slices.Chunk(refused, 2) {
		r.Tells(notes, "left out: view "+pair[0]+": it calls")
		if !regexp.MustCompile("left out: view " + pair[1] + ": .*this call fits public").MatchString(notes) {
			t.Errorf("%s is not left out for its call:\n%s", pair[1], notes)
		}
	}
	for _, view := range moved {
		r.Lacks(notes, "left out: view "+view+":")
	}

	r.SQL("DROP VIEW " + strings.Join(refused, ", "))
	f := followReports(r, e2e.CheckNever)
	f.serve()
	all := "SELECT concat_ws(' ', (SELECT min(x::text) FROM " + strings.Join(moved, "), (SELECT min(x::text) FROM ") + "))"
	f.answers(all, false, f.SQL(all))
	f.SQL("CREATE AGGREGATE count(bigint) (sfunc = int8pl, stype = bigint)")
	f.withholds("reports.moved0_within", "this call fits public.count")
	f.equalOn(f.Job, "reports.moved0")
}

func TestPostgresAggregateBeforeTheCatalogIsNotMistaken(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, createOverloads+`
		CREATE FUNCTION highest() RETURNS int LANGUAGE sql SET search_path = public, pg_catalog AS 'SELECT max(id) FROM t';
		CREATE FUNCTION lowest() RETURNS int LANGUAGE sql SET search_path = public, pg_catalog AS 'SELECT min(id) FROM t';
		CREATE VIEW high AS SELECT id, highest() FROM t; CREATE VIEW low AS SELECT id, lowest() FROM t`)
	for _, statement := range []string{
		"SELECT 1",
		`ALTER FUNCTION highest RESET search_path;
		DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = public, pg_catalog', current_database()); END $$`,
	} {
		r.SQL(statement)
		_, notes := r.Initialize("--views")
		r.Tells(notes, "moved 1 of 2", "view high: one of its functions may call")
	}
}

func TestPostgresFollowsNamesThatBeginLikeOurs(t *testing.T) {
	t.Parallel()
	f := followReports(e2e.NewReplicated(t, createReports), e2e.CheckNever)
	f.serve()
	f.SQL("CREATE TABLE tridentd_jobs (id int); INSERT INTO tridentd_jobs VALUES (1), (2)")
	f.SQL("CREATE VIEW reports.tridentd_jobs AS TABLE tridentd_jobs")
	f.withholds("reports.tridentd_jobs", "REPLICA IDENTITY")
	f.deploys("ALTER TABLE tridentd_jobs ADD PRIMARY KEY (id)", "reports.tridentd_jobs")
	f.deploys("CREATE OR REPLACE VIEW reports.tridentd_jobs AS SELECT -id AS id FROM tridentd_jobs", "reports.tridentd_jobs")
	f.SQL("CREATE TABLE tridentd_sinks (id int PRIMARY KEY); CREATE VIEW reports.progress AS TABLE tridentd_sinks")
	f.withholds("reports.progress", "the pipeline writes to it")
	f.SQL("ALTER TABLE tridentd_sinks RENAME TO tridentd_journal_writes")
	_, notes := f.Initialize("--views=reports.*")
	f.Tells(notes, "moved 3 of 4", "left out: view reports.progress")
}

func TestPostgresReplacedViewOnReadWarns(t *testing.T) {
	t.Parallel()
	const (
		create  = "CREATE VIEW reports.timed AS SELECT id, now() - id * interval '1 day' AS at FROM orders;"
		warning = "reports.timed is affected by a change in the database"
	)
	f := followReports(e2e.OwnReplicated(t, createReports+create+"CREATE TABLE later (id int PRIMARY KEY)"), checkSoon)
	f.serve()
	f.equalOn(f.Job, "reports.counted")
	f.Tells(f.Succeeds("query", "--sql", "EXPLAIN TABLE reports.timed"), "computed on read from orders,")
	locker := f.Replicated.Session()
	defer locker.Close(t.Context())
	f.ValueOn(locker, "BEGIN; LOCK later IN SHARE MODE; SELECT 1") // so it cannot be published
	f.SQL(replacing(create, "orders", "later"))
	f.answers("SELECT cause FROM tridentd.views WHERE name = 'reports.timed'", false, warning)
	_, _, notes := f.Command("query", "--sql", "TABLE reports.timed")
	f.Tells(notes, warning)
	_, _, notes = f.Command("query", "--sql", "TABLE reports.counted")
	f.Lacks(notes, warning)

	f.ValueOn(locker, "ROLLBACK; SELECT 1")
	f.equalOn(f.Job, "reports.timed")
	_, _, notes = f.Command("query", "--sql", "TABLE reports.timed")
	f.Lacks(notes, warning)
}

func TestPostgresUnusedColumnUnderUnionAll(t *testing.T) {
	t.Parallel()
	const both = "(SELECT * FROM docs UNION ALL SELECT * FROM drafts)"
	r := e2e.NewReplicated(t, createReports+`
		CREATE TABLE docs (id int PRIMARY KEY, body text, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', body)) STORED);
		CREATE TABLE drafts (LIKE docs INCLUDING ALL);
		INSERT INTO docs VALUES (1, 'a'), (2, 'b'); INSERT INTO drafts VALUES (1, 'a'), (3, NULL);
		CREATE VIEW reports.filtered AS SELECT id FROM `+both+` d WHERE words IS NULL`)
	var views []string
	for i, query := range []string{
		"SELECT id, body FROM " + both + " d",
		"SELECT count(*) FROM (" + both + " UNION ALL SELECT * FROM docs WHERE id > 1) d",
		"WITH d AS " + both + " SELECT a.id, b.body FROM d a JOIN d b USING (id)",
		"SELECT id, (SELECT max(body) FROM " + both + " d WHERE d.id < o.id) FROM orders o",
		"SELECT id, (now() + id * interval '1 day')::date - current_date AS days FROM " + both + " d",
		"SELECT body FROM reports.v0",
	} {
		views = append(views, fmt.Sprint("reports.v", i))
		r.SQL("CREATE VIEW " + views[i] + " AS " + query)
	}
	f := followReports(r, e2e.CheckNever)
	f.serve()
	f.equalOn(f.Job, views...)
	f.withholds("reports.filtered", "the generated column words")
	f.deploys("UPDATE docs SET body = 'c' WHERE id = 1; DELETE FROM drafts WHERE id = 3", views...)
}

func TestPostgresInitTreatsColumnsByTheirTypes(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE DOMAIN moment AS timestamptz; CREATE DOMAIN ref AS bigint;
		CREATE TABLE t (id int PRIMARY KEY, seen moment, owner ref);
		INSERT INTO t SELECT n, to_timestamp(n % 5), n % 7 FROM generate_series(1, 100) n; ANALYZE t;
		CREATE INDEX ON t (seen); CREATE INDEX ON t (owner); CREATE VIEW v AS TABLE t`)
	text, _ := r.Initialize("--views")
	r.Tells(text, ".owner = 7", "(owner);\nCREATE INDEX ON v (seen);")
	r.Lacks(text, ".seen = ")
}
