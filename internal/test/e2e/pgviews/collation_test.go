//go:build realsql

package pgviews_test

import (
	"errors"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const createCollatedPeople = `
CREATE EXTENSION citext;
CREATE TABLE people (
  id int PRIMARY KEY, name text, code text COLLATE "C", swedish varchar(20) COLLATE "sv-x-icu", padded char(12),
  mail citext, tags text[], doc jsonb);
INSERT INTO people SELECT id, s, s, s, s, s || id, ARRAY['x', s], jsonb_build_object('n', s)
FROM unnest(ARRAY['Zoe', 'ann', 'Ann', 'Åsa', 'bob', 'Émile', 'eve', 'de la Cruz', 'Dean', 'O''Neil', 'Öz', '_x', '10', '9',
  '', NULL, 'ann', 'Ulf']) WITH ORDINALITY t (s, id)`

// collatedPeople returns a pipeline that init has written for a database with ICU's collation en-US.
func collatedPeople(t *testing.T) *e2e.Replicated {
	t.Helper()
	r := replicatedWith(t, testenv.CollationC, icuEnglish)
	r.SQL(createCollatedPeople)
	text, _ := r.Initialize()
	r.Tells(text, "SET lc_collate = 'en-US-x-icu';", `code text COLLATE "C"`, `COLLATE "sv-x-icu"`)
	return r
}

// rowsOrCode returns the rows of a query in order, or its SQLSTATE.
func rowsOrCode(t *testing.T, conn *pgx.Conn, query string, args ...[]byte) string {
	t.Helper()
	result := conn.PgConn().ExecParams(t.Context(), query, args, nil, nil, nil).Read()
	if failure, ok := errors.AsType[*pgconn.PgError](result.Err); ok {
		t.Logf("%s: %v", query, failure)
		return failure.Code
	}
	if result.Err != nil {
		t.Fatal(result.Err)
	}
	return fmt.Sprintf("%q", result.Rows)
}

// collatedViews are checked as views and as ad hoc queries. Their first column identifies their rows.
var collatedViews = []string{
	`SELECT id, name < 'b' a, code < 'b' b, swedish BETWEEN 'b' AND 'Z' c, name > ANY (ARRAY['E', 'x']) d, padded >= 'ann' e,
	   (name, id) > ('ann', 2) f, name COLLATE "C" < 'b' g, code < 'b' COLLATE "default" h, mail < 'F' i,
	   tags < '{x,b}' k, doc -> 'n' < '"b"' l, 'b' > ALL (ARRAY[code]) m, least(name, 'b') n, greatest(swedish, 'z', NULL) o,
	   upper(code) p, lower(swedish) q, width_bucket(name, ARRAY['a', 'E', 'x']) r, width_bucket(code, ARRAY['E', 'a']) s FROM people`,
	`SELECT id % 2 k, min(name) a, max(name) b, max(code) c, max(swedish) d, max(padded) e, max(mail) f, max(tags) g,
	   string_agg(name, ',' ORDER BY name DESC) h, string_agg(DISTINCT swedish, ',') i, count(DISTINCT name) j,
	   percentile_disc(0.5) WITHIN GROUP (ORDER BY name) l FROM people GROUP BY 1`,
	`SELECT id, rank() OVER (ORDER BY name) a, rank() OVER (ORDER BY name COLLATE "C") b, count(*) OVER (ORDER BY swedish DESC) c,
	   lag(id) OVER (ORDER BY name, id) d, max(name) OVER (ORDER BY id ROWS 2 PRECEDING) e FROM people`,
	"SELECT id FROM people ORDER BY name, id LIMIT 6 OFFSET 2",
	"SELECT DISTINCT ON (id % 3) id FROM people ORDER BY id % 3, name DESC NULLS LAST, id",
	"SELECT id FROM people WHERE name > (SELECT name FROM people WHERE id = 5)",
	"SELECT a.id, count(*) n FROM people a JOIN people b ON a.name < b.name GROUP BY 1",
}

// collatedQueries show how a collation passes through a query.
var collatedQueries = []string{
	"SELECT * FROM listed",
	"SELECT * FROM by_code",
	"SELECT swedish FROM on_read",
	"SELECT s FROM listed ORDER BY s",
	"SELECT id FROM people ORDER BY doc, id",
	"SELECT id FROM people ORDER BY mail DESC",
	"SELECT id FROM people ORDER BY name::name, id",
	"SELECT id FROM people ORDER BY coalesce(nullif(trim(code), ''), name)::varchar || 'x', id",
	"SELECT id FROM people ORDER BY CASE code WHEN '' THEN 'q' ELSE name END, id",
	"SELECT id FROM people ORDER BY (ARRAY[swedish]::text[])[1], id",
	`SELECT id FROM people ORDER BY code || swedish COLLATE "de-x-icu", id`,
	"SELECT id FROM people p ORDER BY (SELECT code FROM people WHERE id + 0 = p.id), id",
	"SELECT id FROM people ORDER BY twice(code), id",
	"SELECT id FROM people WHERE is_early(code) ORDER BY id",
	"SELECT id, second_is_early(code, name), second_is_early(code, swedish) AS mixed, parsed_is_early(code) FROM people ORDER BY id",
	"SELECT id FROM people ORDER BY name::nordic, id",
	"SELECT name FROM people UNION SELECT swedish FROM people ORDER BY 1",
	`SELECT * FROM (VALUES ('a'), ('B' COLLATE "C")) v ORDER BY 1`,
	`SELECT padded COLLATE "C" FROM people GROUP BY ROLLUP (1) ORDER BY 1`,
	`SELECT name FROM people GROUP BY name ORDER BY name COLLATE "C"`,
	"SELECT DISTINCT swedish FROM people ORDER BY 1",
	"SELECT string_agg(name, '' ORDER BY code) FROM people GROUP BY id ORDER BY 1",
	"SELECT lag(code) OVER (ORDER BY swedish, id) FROM people ORDER BY 1",
	"SELECT w FROM people, unnest(string_to_array(code, ' ')) w ORDER BY 1",
	"SELECT w FROM people, unnest(ARRAY[code], tags) u (w) ORDER BY 1",
	"SELECT w FROM people, twice(code) w ORDER BY 1",
	"SELECT unnest(ARRAY[code]) FROM people ORDER BY 1",
	"SELECT ARRAY(SELECT name FROM people ORDER BY name)",
	"SELECT code FROM people a FULL JOIN people b USING (code) ORDER BY 1",
	"WITH RECURSIVE r (s) AS (SELECT code FROM people UNION SELECT substr(s, 2) FROM r) SELECT s FROM r ORDER BY 1",
	"SELECT column_name, collation_name FROM information_schema.columns WHERE table_name = 'listed' ORDER BY 1",
	`SELECT attname, collname, collprovider FROM pg_attribute JOIN pg_collation c ON c.oid = attcollation
	 WHERE attrelid = 'listed'::regclass ORDER BY 1`,
	"SELECT * FROM (SELECT typname FROM pg_type) t WHERE typname BETWEEN 'Z' AND '_bool' AND typname ~ 'bool'",
	"SELECT datlocprovider FROM pg_database WHERE datname = current_database()",
}

var collatedIndexReads = []string{
	"SELECT id FROM listed WHERE name = $1 ORDER BY id",
	"SELECT id FROM listed WHERE name IN ($1, 'Zoe') ORDER BY name, id",
	"SELECT id FROM listed WHERE name > $1 AND name <= 'Öz' ORDER BY name DESC, id DESC LIMIT 9",
	"SELECT id FROM listed WHERE (name, id) > ($1, 2) ORDER BY name, id LIMIT 4",
	`SELECT name FROM listed WHERE name COLLATE "C" < $1 ORDER BY name COLLATE "C"`,
	"SELECT padded FROM listed WHERE padded >= $1 ORDER BY padded",
	"SELECT id FROM listed WHERE padded = $1 ORDER BY id",
	"SELECT max(s) FROM listed WHERE s > $1",
	"SELECT l.id FROM people p JOIN listed l USING (name) WHERE p.code = $1 ORDER BY 1",
}

func TestPostgresOrdersTextsAsTheDatabase(t *testing.T) {
	t.Parallel()
	const (
		declarations = `CREATE DOMAIN nordic AS text COLLATE "sv-x-icu";
			CREATE FUNCTION twice(s text) RETURNS text LANGUAGE sql AS 'SELECT s || s';
			CREATE FUNCTION second_is_early(a text, b text) RETURNS bool LANGUAGE sql AS 'SELECT b < ''b''';
			CREATE FUNCTION parsed_is_early(s text) RETURNS bool RETURN s < 'b';
			CREATE FUNCTION is_early(s text) RETURNS bool LANGUAGE sql AS 'SELECT s < ''b''';`
		listed = "SELECT id, name, padded, lower(swedish) AS s FROM people ORDER BY name, id"
	)
	r := collatedPeople(t)
	r.SQL(declarations + "CREATE VIEW listed AS " + listed)
	r.Add(declarations)
	r.AddView("listed", listed)
	r.Add(`CREATE INDEX ON listed (name COLLATE "C"); CREATE INDEX ON listed (padded); CREATE INDEX ON listed (s DESC);`)
	for name, query := range map[string]string{
		"by_code": `SELECT name FROM people ORDER BY name COLLATE "C"`,
		"on_read": "SELECT swedish, now() - to_timestamp(max(id)) AS ago FROM people GROUP BY 1 ORDER BY 1",
	} {
		r.SQL("CREATE VIEW " + name + " AS " + query)
		r.Add("CREATE MATERIALIZED VIEW " + name + " AS " + query + ";")
	}
	for i, query := range collatedViews {
		r.AddView(fmt.Sprint("v", i), query)
	}
	r.Lacks(r.CatchesUp(), "collation")
	r.SQL("DELETE FROM people WHERE name = 'Zoe'", "UPDATE people SET name = 'Eve', swedish = 'ärla' WHERE id = 5")
	r.CatchesUp()

	r.Start(e2e.AnyPostgresPort, "--allow-local-users") // for the database's foreign table
	ours, theirs := r.Job.Session(), r.Session()
	agree := func(query string, args ...[]byte) {
		if got, want := rowsOrCode(t, ours, query, args...), rowsOrCode(t, theirs, query, args...); got != want || want[0] != '[' {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	for _, query := range collatedViews {
		agree("SELECT * FROM (" + query + ") q ORDER BY 1")
	}
	for _, query := range collatedQueries {
		agree(query)
	}
	for _, query := range collatedIndexReads {
		agree(query, []byte("ann"))
		explained := rowsOrCode(t, ours, "EXPLAIN "+strings.ReplaceAll(query, "$1", "'ann'"))
		if !regexp.MustCompile(`by index \w+ \(`).MatchString(explained) {
			t.Errorf("%s reads no range of an index: %s", query, explained)
		}
	}
	for _, query := range []string{
		"TABLE listed LIMIT 1", "TABLE on_read LIMIT 1", "SELECT max(s) FROM listed", "TABLE listed ORDER BY padded LIMIT 1",
	} {
		r.Tells(rowsOrCode(t, ours, "EXPLAIN "+query), ", in order")
	}
	for _, query := range []string{
		"SELECT code < swedish FROM people",
		"SELECT max(code || swedish) FROM people",
		"SELECT least(code, swedish) FROM people",
		"SELECT id FROM people ORDER BY code || swedish",
		`SELECT name COLLATE "C" = name COLLATE "sv-x-icu" FROM people`,
		`SELECT name COLLATE "nope" FROM people`,
	} {
		if got, want := rowsOrCode(t, ours, query), rowsOrCode(t, theirs, query); got != want {
			t.Errorf("%s\n got %s\nwant %s", query, got, want)
		}
	}
	mergesThroughForeignTable(r, ours.PgConn().Conn().RemoteAddr())
}

// mergesThroughForeignTable makes the database rely on the order in which the pipeline sends the view listed.
func mergesThroughForeignTable(r *e2e.Replicated, pipeline net.Addr) {
	r.T.Helper()
	host, port, _ := strings.Cut(pipeline.String(), ":")
	r.SQL(fmt.Sprintf(`CREATE EXTENSION postgres_fdw; CREATE SCHEMA live;
		CREATE SERVER pipeline FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '%s', port '%s');
		CREATE USER MAPPING FOR CURRENT_USER SERVER pipeline;
		IMPORT FOREIGN SCHEMA public LIMIT TO (listed) FROM SERVER pipeline INTO live`, host, port))
	const onlyMerges = "SET enable_hashjoin = off; SET enable_nestloop = off; SET enable_sort = off; SET jit = off; "
	for _, on := range []string{"l.name = p.name", "l.s = p.swedish"} {
		join := "SELECT p.id FROM live.listed l JOIN people p ON " + on + " ORDER BY " + strings.Fields(on)[0]
		r.Tells(r.SQL(onlyMerges+"EXPLAIN (VERBOSE, FORMAT JSON) "+join), "Merge Join", "FROM public.listed ORDER BY")
		total := "SELECT sum(id) FROM (" + join + ") joined"
		if got, want := r.SQL(onlyMerges+total), r.SQL(strings.Replace(total, "live.", "", 1)); got != want {
			r.T.Errorf("%s: got %s, want %s", total, got, want)
		}
	}
}

func TestPostgresWarnsWhereTheOrderOfTextsDiffers(t *testing.T) {
	t.Parallel()
	const setting = "SET lc_collate = 'en-US-x-icu'"
	r := collatedPeople(t)
	r.AddView("first", "SELECT min(name) AS name FROM people")
	r.SQL("ANALYZE people")
	r.Lacks(r.Examined(0), "collation")

	const swedish = `COLLATE "sv-x-icu"`
	r.Replace(setting, "-- unset")
	r.Examined(2) // the file is refused, because the collation of a column would be ignored
	r.Replace(swedish, "/* no collation */")
	r.Examined(1, "by code point, so the rows of view first, ad hoc queries", "write "+setting)
	r.Replace("/* no collation */", swedish)
	r.Replace("-- unset", "SET lc_collate = 'en_US'")
	r.Lacks(r.Examined(0, "differently under en_US.utf8", "write "+setting), "column name")
	r.Replace("'en_US'", "'en-US-x-icu'")
	r.Replace(`code text COLLATE "C"`, "code text")
	r.Lacks(r.Examined(0, "column code of public.people", `declare the column with COLLATE "C"`), "column name")

	r.SQL("INSERT INTO people (id, name) VALUES (100, '🦊')", "ANALYZE people")
	r.Examined(0, "column name of public.people has the collation en-US", `write COLLATE "C"`)
}
