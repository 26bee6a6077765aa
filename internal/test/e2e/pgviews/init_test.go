//go:build realsql

package pgviews_test

import (
	"net/url"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/test/e2e"
)

const awkwardSchema = `
CREATE SCHEMA app; CREATE SCHEMA audit;
CREATE TYPE app.mood AS ENUM ('sad', 'it''s ok', 'glad');
CREATE DOMAIN cents AS bigint NOT NULL CHECK (VALUE >= 0);
CREATE DOMAIN amounts AS cents[];
CREATE DOMAIN a_mood AS app.mood;
CREATE DOMAIN cash AS money;
CREATE TYPE pair AS (a int, b text);
CREATE TYPE medal AS ENUM ('gold', 'silver');
CREATE TYPE award AS (m medal, p pair);
CREATE TABLE app."Order" (
  id serial PRIMARY KEY, "user" app.mood NOT NULL, due cents, "left" a_mood, parts amounts, moods app.mood[], paid cash,
  twice bigint GENERATED ALWAYS AS (due * 2) STORED, _offset int, "a""b ${c}
d" text);
INSERT INTO app."Order" ("user", due, "left", parts, moods, paid) VALUES
  ('sad', 5, 'glad', '{1,2}', '{sad}', 1.5), ('glad', 7, 'sad', NULL, NULL, NULL), ('it''s ok', 9, NULL, '{}', '{}', 0);
CREATE TABLE kinds (
  id int[] PRIMARY KEY, rounded numeric(5), huge numeric(1000,2), span interval day to second, at timetz, grid int[][], p pair,
  ip inet, spot point, bits varbit(4), c "char", n name, doc xml, r int4range, code char(3), j json, v tsvector, o oid);
INSERT INTO kinds VALUES ('{1}', 12, 3.5, '1 day', '12:00+02', '{{1,2},{3,4}}', '(1,x)', '10.0.0.1', '(1,2)', '101', 'x', 'n', '<a/>',
  '[1,3)', 'ab', '{"a": 1}', 'a b', 7);
CREATE TABLE visits (id int, region text, PRIMARY KEY (id, region)) PARTITION BY LIST (region);
CREATE TABLE visits_north PARTITION OF visits FOR VALUES IN ('north');
CREATE TABLE by_index (id int PRIMARY KEY, code text NOT NULL UNIQUE);
ALTER TABLE by_index REPLICA IDENTITY USING INDEX by_index_code_key;
CREATE TABLE whole (n int); ALTER TABLE whole REPLICA IDENTITY FULL; INSERT INTO whole VALUES (1), (1);
CREATE TABLE totals (id int PRIMARY KEY);
CREATE TABLE "no
key" (n int);
CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY);
CREATE TABLE computed (n int, id int GENERATED ALWAYS AS (n + 1) STORED PRIMARY KEY);
CREATE TABLE hollow (); ALTER TABLE hollow REPLICA IDENTITY FULL;
CREATE TABLE tridentd_progress (id int PRIMARY KEY);
CREATE VIEW plain AS SELECT 1 AS one`

func TestPostgresInitWritesAFileThatRuns(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, awkwardSchema)
	r.AsUser("SUPERUSER")
	text, messages := r.Initialize()
	r.Tells(text, "'${DATABASE_URL}'", "CREATE TYPE app.mood AS ENUM ('sad', 'it''s ok', 'glad');", "PRIMARY KEY (code)",
		"CREATE DOMAIN cents AS bigint NOT NULL CHECK", "twice bigint GENERATED", "-- CREATE TABLE scratch", "\nCREATE TABLE kinds",
		"-- CREATE TABLE computed", "-- CREATE TABLE hollow", "\nCREATE TABLE visits", "\nCREATE TABLE totals",
		"CREATE TYPE medal AS ENUM", "CREATE TYPE award AS (m public.medal, p public.pair);")
	r.Lacks(text+messages, "secret", r.Server.Addr(t), "visits_north", "tridentd_progress", "plain")
	r.Tells(messages, "REPLICA IDENTITY FULL", "SET LOGGED", "tridentd query "+r.File+" totals_2")

	r.Views["totals_2"] = `SELECT "user", count(*) AS records, sum(due) AS total FROM app."Order" GROUP BY 1`
	r.AddView("moody", `SELECT id, "left"::text, parts::text, moods::text, due + twice AS more FROM app."Order" WHERE "user" > 'sad'`)
	r.AddView("texts", "SELECT id::text, rounded::text, huge::text, span::text, at::text, grid::text, p::text, bits::text, c::text, "+
		"n::text, doc::text, r::text, code::text, j::text, v::text, o::text FROM kinds")
	r.AddView("copies", "SELECT count(*) AS n FROM whole")
	r.CatchesUp()
	r.Holds(`--sql=SELECT twice FROM (TABLE app."Order") o ORDER BY id`, "10", "14", "18")
	r.SQL(`UPDATE app."Order" SET "user" = 'glad'; UPDATE kinds SET id = '{2}'; UPDATE by_index SET id = 1`)
	r.SQL("UPDATE \"no\nkey\" SET n = 1") // it would fail if the table were published
	r.CatchesUp()
}

func TestPostgresInitTakesOverTheLocale(t *testing.T) {
	t.Parallel()
	r := replicatedWith(t, "TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'")
	r.SQL("CREATE TABLE events (id int PRIMARY KEY, at timestamptz, who text); INSERT INTO events VALUES (1, '2026-07-01 23:30+00', 'åse')",
		"DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET timezone = ''Europe/Oslo''', current_database()); END $$")
	text, _ := r.Initialize()
	r.Tells(text, "SET timezone = 'Europe/Oslo';", "SET lc_ctype = 'C.UTF-8';")
	r.AddView("local", "SELECT at::date::text AS day, upper(who) AS who FROM events")
	r.CatchesUp()
	r.Holds("local", "2026-07-02,ÅSE")

	r.AddView("later", "SELECT count(*) AS n FROM events") // which needs no migrate
	r.CatchesUp()
	r.Holds("later", "1")
}

func TestPostgresInitSelectsTables(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE SCHEMA sales; CREATE TABLE sales.a (id int PRIMARY KEY);
		CREATE TABLE sales.b (id int PRIMARY KEY); CREATE TABLE log (n int)`)
	text, _ := r.Initialize("--table", `"sales".*,orders`, "--exclude-table", "sales.b")
	r.Tells(text, "CREATE TABLE sales.a", "SET lc_ctype = 'C';", "SELECT customer, count(*) AS records, sum(amount) AS total FROM orders")
	r.Lacks(text, "sales.b", "CREATE TABLE log")

	wrong, err := url.Parse(r.URL)
	if err != nil {
		t.Fatal(err)
	}
	wrong.User = url.UserPassword("nobody_at_all", "hunter2")
	for _, c := range []struct{ url, flags, says string }{
		{r.URL, "", "already exists"},
		{r.URL, "--table Orders", "--table Orders matches no table"},
		{r.URL, "--exclude-table b", "--exclude-table b matches no table"},
		{r.URL, "--views", "has no views"},
		{r.URL, "--views orders", "--views orders matches no view"},
		{r.URL, "--table [", "not a valid pattern"},
		{r.URL, "--exclude-table *.*", "has no table to read"},
		{r.URL, "--table log", "REPLICA IDENTITY FULL"},
		{wrong.String(), "", "authentication"},
		{wrong.String(), "orders", "select its tables with --table"},
		{wrong.String() + "&port=x", "", "cannot be parsed"},
	} {
		r.PipelineURL = c.url
		code, messages := r.TryInit(strings.Fields(c.flags)...)
		if code == 0 {
			t.Errorf("init %s has succeeded", c.flags)
		}
		r.Tells(messages, c.says)
		r.Lacks(messages, "hunter2")
	}
}

func TestPostgresInitForAUserWhoOnlyReads(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+"; CREATE TABLE hidden (id int PRIMARY KEY)")
	r.SQL("GRANT SELECT ON orders TO " + r.AsUser("REPLICATION"))
	_, messages := r.Initialize()
	r.Tells(messages, "may not read public.hidden")
	_, statement, _ := strings.Cut(messages, "have an administrator run: ")
	statement, _, _ = strings.Cut(statement, "\n")
	r.SQL(statement)
	r.Views["totals"] = "SELECT customer, count(*) AS records, sum(amount) AS total FROM orders GROUP BY 1"
	r.CatchesUp()
}

const schemaWithViews = `
CREATE SCHEMA report;
CREATE TYPE size AS ENUM ('small', 'large');
CREATE TYPE unneeded AS ENUM ('x');
CREATE FUNCTION times(a numeric, b int) RETURNS numeric IMMUTABLE RETURN a * b;
CREATE TABLE items (
  id int PRIMARY KEY, total numeric(8,1) GENERATED ALWAYS AS (times(price, n)) STORED, price numeric(8,2), n int, note text,
  loud text GENERATED ALWAYS AS (upper(note)) STORED, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', note)) STORED);
INSERT INTO items (id, price, n) VALUES (1, 1.25, 3), (2, 20, 1), (3, NULL, 2);
CREATE TABLE unread (id int PRIMARY KEY);
CREATE UNLOGGED TABLE scratch (id int PRIMARY KEY);
CREATE TABLE parent (id int PRIMARY KEY);
CREATE TABLE child () INHERITS (parent);
INSERT INTO parent VALUES (1); INSERT INTO child VALUES (2);
CREATE AGGREGATE product (int) (sfunc = int4mul, stype = int);
CREATE FUNCTION looping(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN LOOP RETURN n; END LOOP; END';
CREATE TABLE limits (n int PRIMARY KEY); INSERT INTO limits VALUES (10);
CREATE FUNCTION threshold() RETURNS int LANGUAGE sql AS 'SELECT max(n) FROM public.limits';
CREATE FUNCTION size_of(n numeric) RETURNS size LANGUAGE plpgsql
  AS $$ BEGIN RETURN CASE WHEN n > public.threshold() THEN 'large'::public.size ELSE 'small' END; END $$;

CREATE VIEW sized AS SELECT id, total, size_of(total) AS size FROM items;
CREATE MATERIALIZED VIEW by_size AS SELECT size, sum(total)::text AS total FROM sized GROUP BY size;
CREATE UNIQUE INDEX whole ON by_size (size);
CREATE INDEX partial ON by_size (total) WHERE size = 'small';
CREATE MATERIALIZED VIEW stamped AS SELECT id, now() AS at FROM items;
CREATE INDEX by_time ON stamped (at);
CREATE VIEW report."Own rows" AS SELECT id FROM ONLY parent;

CREATE VIEW family AS SELECT id FROM parent;
CREATE VIEW scratched AS SELECT id FROM scratch;
CREATE VIEW multiplied AS SELECT product(n) FROM items;
CREATE VIEW searched AS SELECT words FROM items;
CREATE VIEW looped AS SELECT looping(n) FROM items;
CREATE FUNCTION initial(size) RETURNS text RETURN CASE $1 WHEN 'small' THEN 'S' ELSE 'L' END;
CREATE CAST (size AS varchar) WITH FUNCTION initial;
CREATE VIEW labeled AS SELECT size::varchar FROM sized;
CREATE FUNCTION label_of(s size) RETURNS text LANGUAGE sql AS 'SELECT s::varchar';
CREATE VIEW labeled_in_body AS SELECT label_of(size) FROM sized;
CREATE OPERATOR / (leftarg = numeric, rightarg = int, function = times);
CREATE DOMAIN factor AS int;
CREATE FUNCTION product_of(factor, factor) RETURNS int RETURN $1 * $2;
CREATE OPERATOR + (leftarg = factor, rightarg = factor, function = product_of);
CREATE VIEW squared AS SELECT n::factor + n::factor AS square FROM items;
CREATE VIEW sampled AS SELECT id FROM items TABLESAMPLE system (50);
CREATE VIEW above AS SELECT count(*) FROM sampled`

func TestPostgresInitBringsViews(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, schemaWithViews)
	text, messages := r.Initialize("--views", "by_*")
	r.Tells(messages, "moved 1 of 1 views", "-c 'SELECT * FROM by_size LIMIT 10'")
	r.Tells(text, "\nCREATE VIEW sized", "\nCREATE UNIQUE INDEX whole", "\n-- CREATE INDEX partial")
	r.Lacks(text, "parent", "looping")

	text, messages = r.Initialize("--views=sampled")
	r.Tells(text+messages, "moved 0 of 1 views", "\nCREATE MATERIALIZED VIEW totals")

	text, messages = r.Initialize("--views")
	r.Tells(messages, "moved 4 of 14 views", "view family: it reads parent with the tables that inherit", "SET LOGGED",
		"view scratched: it reads the table scratch", "view multiplied: it calls product", "view looped:", "TABLESAMPLE",
		"view searched: the generated column words", "view above: it reads the view sampled",
		"view stamped is computed on read", "view labeled: it uses the function of CREATE CAST",
		"view squared: it uses the operator public.+(public.factor,public.factor)",
		"view labeled_in_body: in function label_of (line 44): this conversion uses the function of CREATE CAST")
	r.Tells(text, "\nSET connections.postgres.store = 'used';", "\nCREATE MATERIALIZED VIEW sized",
		"\n-- CREATE MATERIALIZED VIEW above", "\n-- CREATE INDEX by_time")
	r.Lacks(text, "unread", "unneeded", "totals", "END LOOP")
	r.Views["by_size"] = "SELECT size, sum(total)::text AS total FROM sized GROUP BY size"
	r.Views[`report."Own rows"`] = "SELECT id FROM ONLY parent"
	r.CatchesUp()
	r.SQL("UPDATE items SET n = 9 WHERE id = 1; DELETE FROM items WHERE id = 2")
	r.CatchesUp()
	r.Holds("--sql=SELECT total::text FROM items WHERE id = 1", "11.3")
	_, _, refusal := r.Command("query", "--sql", "SELECT loud FROM items")
	r.Tells(refusal, "column note of items is not stored")
	_, _, refusal = r.Command("query", "--sql", "SELECT size::varchar FROM sized")
	r.Tells(refusal, "CREATE CAST (size AS varchar)", "call public.initial instead")
	_, _, refusal = r.Command("query", "--sql", "SELECT price / n FROM items")
	r.Tells(refusal, "CREATE OPERATOR", "call public.times instead")
}

// Under follow_schema, a table is suspended if a query gives one of its columns another meaning than the database does.
func TestPostgresInitBringsViewsOfCompositesAndHstores(t *testing.T) {
	t.Parallel()
	const query = "SELECT id, to_jsonb(h)::text AS doc, first_of(p), count(p) FROM things GROUP BY id"
	r := e2e.NewReplicated(t, `CREATE EXTENSION hstore; CREATE TYPE pair AS (a int, b int);
		CREATE TABLE things (id int PRIMARY KEY, h hstore, p pair);
		INSERT INTO things VALUES (1, 'a=>1', '(1,2)'), (2, '', '(,)'), (3, NULL, NULL);
		CREATE FUNCTION first_of(p pair) RETURNS int STRICT RETURN coalesce((p).a, 0);
		CREATE VIEW shown AS `+query)
	r.Initialize("--views")
	r.Views["shown"] = query
	r.CatchesUp()
}

func TestPostgresInitGivesFunctionsTheSearchPath(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE SCHEMA "App";
		CREATE TABLE rates (n int PRIMARY KEY); INSERT INTO rates VALUES (1);
		CREATE TABLE "App".rates (n int PRIMARY KEY); INSERT INTO "App".rates VALUES (2);
		CREATE FUNCTION rate() RETURNS int LANGUAGE sql AS 'SELECT n FROM rates';
		CREATE VIEW rated AS SELECT n, rate() FROM rates;
		DO $$ BEGIN EXECUTE format('ALTER DATABASE %I SET search_path = "App", public', current_database()); END $$`)
	r.Initialize("--views")
	r.Views["rated"] = `SELECT p.n, a.n AS rate FROM public.rates p, "App".rates a`
	r.CatchesUp()
}

func TestPostgresInitKeepsCarriageReturns(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, strings.ReplaceAll(`CREATE TYPE ending AS ENUM (E'\r\n', E'\r', E'\n');
		CREATE DOMAIN line_text AS text CHECK (VALUE <> E'\r');
		CREATE TABLE notes (id int PRIMARY KEY, x text, e ending, "a\<CR>b" int DEFAULT 3,
			flat text GENERATED ALWAYS AS (replace(x, E'\r\n', '|')) STORED);
		INSERT INTO notes VALUES (1, E'a\r\nb\rc\n''\\\r', E'\r'), (2, E'\n', E'\r\n');
		CREATE FUNCTION cleaned(x text) RETURNS text LANGUAGE sql AS $$ -- it's a comment<CR>
			SELECT replace(x, '<CR>
', E'\\') $$;
		CREATE VIEW shown AS SELECT replace(x, E'\r\n', ' ') AS spaced, replace(x, E'''\\\r', '') AS quoted, e::text,
			x::line_text, flat, cleaned(x), "a\<CR>b" AS n FROM notes`, "<CR>", "\r"))
	text, messages := r.Initialize("--views")
	r.Tells(text+messages, `E'\r\n'`, "moved 1 of 1")
	r.Lacks(text, "\r")
	r.Views["shown"] = "TABLE shown"
	r.CatchesUp()
}

func TestPostgresInitLeavesOutIncompleteWholeRows(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, `CREATE TABLE reserved (id int PRIMARY KEY, _offset int);
		CREATE TABLE grids (id int PRIMARY KEY, grid int[][]);
		CREATE TABLE searched (id int PRIMARY KEY, x text, words tsvector GENERATED ALWAYS AS (to_tsvector('simple', x)) STORED);
		CREATE TABLE doubled (id int PRIMARY KEY, twice int GENERATED ALWAYS AS (id * 2) STORED); INSERT INTO doubled VALUES (1);
		CREATE VIEW a AS SELECT id, to_jsonb(t) FROM reserved t; CREATE VIEW above AS TABLE a;
		CREATE VIEW b AS SELECT json_agg(t) FROM searched t;
		CREATE VIEW c AS SELECT row_to_json(t) FROM grids t;
		CREATE VIEW complete AS SELECT to_jsonb(t)::text FROM doubled t;
		CREATE VIEW chosen AS SELECT to_jsonb(t) FROM (SELECT id FROM searched) t`)
	_, messages := r.Initialize("--views")
	r.Tells(messages, "moved 2 of 6", "view a: it reads whole rows of reserved, and column _offset",
		"view b: it reads whole rows of searched, and the generated column words", "view c: it reads whole rows of grids")
	r.Views["complete"] = "TABLE complete"
	r.Lacks(r.CatchesUp(), "whole rows")
}

func TestPostgresInitWarnsOfALimitOverAUnion(t *testing.T) {
	t.Parallel()
	r := e2e.NewReplicated(t, e2e.CreateShop+`; CREATE VIEW united AS SELECT id FROM orders UNION ALL SELECT 0;
		CREATE VIEW direct AS SELECT id FROM orders UNION ALL SELECT 0 LIMIT 1;
		CREATE VIEW through AS SELECT id + 1 AS n FROM united WHERE id < 9 LIMIT 1;
		CREATE VIEW fallback AS SELECT (SELECT amount FROM orders WHERE id = o.amount UNION ALL SELECT 0 LIMIT 1) FROM orders o;
		CREATE VIEW ordered AS TABLE united ORDER BY id LIMIT 1;
		CREATE VIEW in_branch AS (SELECT id FROM orders LIMIT 1) UNION ALL SELECT 0`)
	text, messages := r.Initialize("--views")
	r.Tells(text, "-- Warning: it has a LIMIT over UNION ALL")
	r.Tells(messages, "moved 6 of 6", "view direct: it has a LIMIT", "view through: it has", "view fallback: it has")
	r.Lacks(messages, "view united", "view ordered", "view in_branch")
}
