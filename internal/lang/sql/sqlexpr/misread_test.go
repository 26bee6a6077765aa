package sqlexpr_test

import "testing"

// misreadCase is a view of one value. It is refused just if PostgreSQL computes another value because of the change.
type misreadCase struct {
	before, change, after, value string
	refused                      bool
}

func (c misreadCase) script(change string) string {
	return "CREATE SCHEMA app;" + c.before + ";" + change + ";" + c.after + "; CREATE MATERIALIZED VIEW public.v AS SELECT " + c.value
}

func misreadCases() []misreadCase {
	const (
		toApp     = "SELECT set_config('search_path', 'App, public', false)"
		prepended = "SELECT set_config('search_path', 'app,' || current_setting('search_path'), false)"
		ofDump    = "SELECT pg_catalog.set_config('search_path', '', false)"
		functions = "CREATE FUNCTION f() RETURNS int RETURN 1; CREATE FUNCTION app.f() RETURNS int RETURN 2"
		views     = "CREATE VIEW w AS SELECT 1 AS n; CREATE VIEW app.w AS SELECT 2 AS n"
		enums     = "CREATE TYPE e AS ENUM ('a', 'b'); CREATE TYPE app.e AS ENUM ('b', 'a')"
		early     = "SET search_path = app, pg_catalog, public"
		domain    = "CREATE DOMAIN app.int8 AS numeric"
		secs      = "CREATE FUNCTION make_interval(secs int) RETURNS interval RETURN interval '7 years'"
		days      = "CREATE FUNCTION app.make_interval(days int) RETURNS interval RETURN interval '7 years'"
		body      = "CREATE FUNCTION g() RETURNS text LANGUAGE sql AS "
		record    = "CREATE FUNCTION json_to_record(text) RETURNS record LANGUAGE sql AS 'SELECT 7'"
	)
	return []misreadCase{
		{functions, toApp, "", "f()", true},
		{functions, "SELECT set_config('search_path', format('%I, public', 'app'), false)", "", "f()", true},
		{functions, "SELECT set_config('search_path', format('public, %I', 'app'), false)", "", "f()", false},
		{functions, "SELECT set_config('search_path', 'a' || 'pp', false)", "", "f()", true},
		{functions, "DO $$ BEGIN PERFORM set_config('search_path', 'app', false); END $$", "", "f()", true},
		{functions, prepended, "", "f()", true},
		{functions, toApp, "", "public.f()", false},
		{functions, ofDump, "", "public.f()", false},
		{functions, toApp, "SET search_path = public", "f()", false},
		{functions, toApp, "CREATE VIEW public.w AS SELECT f(); RESET search_path", "f FROM w", true},
		{functions, toApp, body + "'SELECT f()::text'", "g()", true},
		{views, toApp, "", "n FROM w", true},
		{enums, toApp, "", "'a'::e < 'b'", true},
		{enums, toApp, "CREATE TABLE x (c e)", "coalesce(min(c), 'a') < 'b' FROM x", true},
		{"", toApp, "CREATE TYPE e AS ENUM ('a'); CREATE TABLE x (c e)", "count(c) FROM x", false},
		{"CREATE FUNCTION app.to_json(int) RETURNS int RETURN 7", toApp, "", "to_json(1)", true},

		{early, domain, "", "1::int8 / 2", true},
		{early, domain, "", "1::bigint / 2", false},
		{early, domain, "", "1::pg_catalog.int8 / 2", false},
		{"SET search_path = app, public", domain, "", "1::int8 / 2", false},
		{early + "; CREATE VIEW w AS SELECT 1::int8 / 2 AS n", domain, "", "n FROM w", false},
		{early, domain, "CREATE TABLE x (c int8)", "coalesce(min(c), 1) / 2 FROM x", true},
		{early, domain, "CREATE DOMAIN d AS int8", "1::d / 2", true},
		{early, domain, "CREATE TYPE c AS (n int8)", "('(1)'::c).n / 2", true},
		{early, domain, "CREATE FUNCTION h(n int8) RETURNS text RETURN (n / 2)::text", "h(1)", true},
		{"", domain, body + "'SELECT (1::int8 / 2)::text';" + early, "g()", true},

		{"", secs, body + "'SELECT make_interval(secs => 1)::text'", "g()", true},
		{"", secs, "", "make_interval(secs => 1.5)", false},
		{"", secs, "", "make_interval(1)", false},
		{"", secs, "", "pg_catalog.make_interval(secs => 1)", false},
		{early, days, "", "make_interval(days => 1)", true},
		{"SET search_path = app, public", days, "", "make_interval(days => 1)", false},
		{"", record, "", `a FROM json_to_record('{"a":1}') AS r (a int)`, true},
		{"", record, "", `a FROM json_to_record('{"a":1}'::json) AS r (a int)`, false},
	}
}

func TestNamesWithAnotherMeaningAreRefused(t *testing.T) {
	for _, c := range misreadCases() {
		checkRefusal(t, c.script(""), false)
		checkRefusal(t, c.script(c.change), c.refused)
	}
	const (
		view  = "; CREATE MATERIALIZED VIEW v AS SELECT "
		table = "SELECT set_config('search_path', 'app', false); CREATE TABLE x (n int) WITH (connector = 'postgres'"
	)
	checkRefusal(t, table+")"+view+"n FROM x", true)
	checkRefusal(t, table+", table = 'app.x')"+view+"n FROM x", false)
	checkRefusal(t, "CREATE TYPE point AS (x int, y int)"+view+"to_json('(1,2)'::point)", true)
	checkRefusal(t, "CREATE TYPE point AS (x int, y int)"+view+"to_json('(1,2)'::public.point)", false)
	checkRefusal(t, "CREATE TYPE hstore AS (x int)"+view+"to_json('(1)'::hstore)", true)
}
