package sqlexpr_test

import (
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
)

const overloadTables = `CREATE TYPE pair AS (a int, b int); CREATE DOMAIN cents AS int; CREATE TABLE u (n int);
	CREATE TABLE t (n int, s text, d date, p pair, c cents, a int[], j json);`

func TestCallsThatMeanAnOverloadAreNotBoundAsBuiltIn(t *testing.T) {
	for _, c := range []struct {
		declared, query string
		refused         bool
	}{
		{"FUNCTION to_json(int)", "to_json(n) FROM t", true},
		{"FUNCTION to_json(int)", "to_json(s) FROM t", false},
		{"FUNCTION to_json(int)", "to_json(a) FROM t", false},
		{"FUNCTION to_json(int)", "pg_catalog.to_json(n) FROM t", false},
		{"FUNCTION to_json(int)", "public.to_json(n) FROM t", false},
		{"FUNCTION to_json(int, int DEFAULT 0)", "to_json(n) FROM t", true},
		{"FUNCTION to_json(anyelement)", "to_json(n) FROM t", false},
		{"FUNCTION to_json(json)", "to_json(t) FROM t", false},
		{"FUNCTION to_json(pair)", "to_json(p) FROM t", true},
		{"FUNCTION to_json(pair)", "to_json(ROW(1, 2)::pair) FROM t", true},
		{"FUNCTION to_json(t)", "to_json(x) FROM t x", true},
		{"FUNCTION to_json(u)", "to_json(t) FROM t", false},
		{"FUNCTION to_json(t[])", "to_json(array_agg(t)) FROM t", true},
		{"FUNCTION row_to_json(t)", "row_to_json(t) FROM t", true},
		{"FUNCTION row_to_json(t)", "row_to_json(x) FROM (SELECT n FROM t) x", false},
		{"FUNCTION row_to_json(pair, bool)", "row_to_json(p, true) FROM t", true},
		{"FUNCTION jsonb_build_object(text, int)", "jsonb_build_object('n', n) FROM t", true},
		{"FUNCTION jsonb_build_object(text, int)", "jsonb_build_object('d', d) FROM t", false},
		{"FUNCTION json_populate_record(u, json)", "1 FROM t, json_populate_record(NULL::u, j) r", true},
		{"FUNCTION unnest(int[])", "unnest(a) FROM t", true},
		{"FUNCTION unnest(int[])", "x FROM t, unnest(a) x", true},
		{"FUNCTION unnest(int[])", "x FROM t, unnest(a, a) z (x, y)", false},
		{"FUNCTION unnest(anyarray)", "unnest(a) FROM t", false},
		{"FUNCTION generate_series(date, date, interval)", "generate_series(d, d, '1 day') FROM t", true},
		{"FUNCTION generate_series(date, date, interval)", "generate_series(1, n, 2) FROM t", false},
		{"FUNCTION count(text)", "count(s) FROM t", true},
		{"FUNCTION count(text)", "count(*) + count(n) + count(t.*) FROM t", false},
		{"FUNCTION count(t)", "count(t.*) FROM t", true},
		{"FUNCTION sum(int)", "sum(n) FROM t", false},
		{"AGGREGATE sum(text)", "sum(n) FROM t", false},
		{"AGGREGATE sum(cents)", "sum(c) FROM t", true},
		{"AGGREGATE max(uuid)", "max(s) FROM t", false},
		{"AGGREGATE max(int[])", "max(a) FROM t", true},
		{"AGGREGATE array_agg(int)", "array_agg(n) OVER () FROM t", true},
		{"AGGREGATE array_agg(int)", "array_agg(s) FROM t", false},
		{"AGGREGATE mode(anyelement)", "mode() WITHIN GROUP (ORDER BY n) FROM t", false},
		{"AGGREGATE mode(ORDER BY int)", "mode() WITHIN GROUP (ORDER BY n) FROM t", true},
	} {
		body := " RETURNS int LANGUAGE sql AS 'SELECT 7';"
		if strings.HasPrefix(c.declared, "AGGREGATE") {
			body = " (sfunc = step, stype = int);"
		}
		checkRefusal(t, "CREATE "+c.declared+body+"CREATE MATERIALIZED VIEW v AS SELECT "+c.query, c.refused)
	}
}

func TestWhichOverloadsAViewSees(t *testing.T) {
	const (
		function  = "CREATE OR REPLACE FUNCTION count(int) RETURNS int RETURN 7;"
		aggregate = "CREATE AGGREGATE count (basetype = int, sfunc = int4pl, stype = int);"
		ofText    = "CREATE AGGREGATE count(text) (sfunc = textcat, stype = text);"
		view      = "CREATE MATERIALIZED VIEW v AS SELECT count(n) FROM t;"
	)
	checkRefusal(t, view+function, false)
	checkRefusal(t, function+view+function, true)
	checkRefusal(t, aggregate+ofText+"DROP AGGREGATE count(text);"+view, true)
	checkRefusal(t, aggregate+ofText+"DROP AGGREGATE count(int);"+view, false)
}

func TestOverloadsInBodiesAndBeforeTheCatalog(t *testing.T) {
	const (
		aggregate = " (sfunc = int4pl, stype = int);"
		window    = " WINDOW LANGUAGE internal AS "
	)
	operator := func(name, left, right string) string {
		return "FUNCTION g(" + left + ", " + right + ") RETURNS int RETURN 7;" +
			"CREATE OPERATOR " + name + " (leftarg = " + left + ", rightarg = " + right + ", function = g);"
	}
	// refusedUnder counts the paths, from the first, under which PostgreSQL calls the declared function.
	paths := []string{"public, pg_catalog", "pg_catalog, public", "other, pg_catalog, public", "public"}
	for _, c := range []struct {
		declared, call string
		refusedUnder   int
	}{
		{"AGGREGATE count(int)" + aggregate, "count(n)", 4},
		{"AGGREGATE first_value(int)" + aggregate, "first_value(n) OVER ()", 4},
		{"FUNCTION lag(int) RETURNS int" + window + "'window_lead';", "lag(n) OVER ()", 4},
		{"AGGREGATE max(int)" + aggregate, "max(n)", 1},
		{"AGGREGATE max(int)" + aggregate, "max(n) OVER ()", 1},
		{"AGGREGATE count(*) (sfunc = int8inc, stype = bigint, initcond = 7);", "count(*)", 1},
		{"FUNCTION rank() RETURNS bigint" + window + "'window_row_number';", "rank() OVER ()", 1},
		{"FUNCTION upper(text) RETURNS text RETURN 'x';", "upper(s)", 1},
		{operator("+", "int", "int"), "n + 1", 1},
		{operator("*", "numeric", "numeric"), "n * 1.5", 1},
		{operator("||", "text", "text"), "s || $$a$$", 1},
		{operator("=", "text", "text"), "s = $$a$$", 1},
		{operator("~~", "text", "text"), "s LIKE $$a$$", 1},
		{operator("+", "int", "int"), "(n + 1) OPERATOR(pg_catalog.+) 1", 1},
		{operator("+", "int", "int"), "(n - 1) OPERATOR(pg_catalog.+) 1", 0},
		{operator("+", "int", "int"), "n + 1.5", 0},
		{operator("=", "int", "text"), "n = $$1$$", 0},
		{"AGGREGATE max(int)" + aggregate, "pg_catalog.max(n)", 0},
		{"AGGREGATE max(int)" + aggregate, "max(s)", 0},
		{"FUNCTION abs(bigint) RETURNS int RETURN 7;", "abs(n)", 0},
	} {
		for i, path := range paths {
			const view = "; CREATE MATERIALIZED VIEW v AS "
			set := "SET search_path = " + path
			query := "SELECT (" + c.call + ")::text FROM t"
			function := "CREATE FUNCTION f() RETURNS text LANGUAGE sql AS '" + query + " ORDER BY 1' "
			checkRefusal(t, "CREATE "+c.declared+set+view+query, i < c.refusedUnder)
			checkRefusal(t, "CREATE "+c.declared+function+set+view+"SELECT n, f() FROM u", i < c.refusedUnder)
			checkRefusal(t, "CREATE "+c.declared+function+";"+set+view+"SELECT n, f() FROM u", i < c.refusedUnder)
		}
	}
}

func TestAStringBodySeesTheOverloadsInItsCallersPath(t *testing.T) {
	const (
		declared = `CREATE SCHEMA app; CREATE AGGREGATE app.count(int) (sfunc = int4pl, stype = int);
			CREATE FUNCTION app.concat(text, text) RETURNS text RETURN 'x';
			CREATE FUNCTION f() RETURNS text LANGUAGE sql `
		set  = "; SET search_path = public, app"
		view = "; CREATE MATERIALIZED VIEW v AS SELECT n, f() FROM u"
	)
	for _, query := range []string{"SELECT count(n)::text FROM t", "SELECT min(concat(s, s)) FROM t"} {
		checkRefusal(t, declared+"AS '"+query+"'"+set+view, true)
		checkRefusal(t, declared+"AS '"+query+"'"+view, false)
		checkRefusal(t, declared+"AS '"+query+"' SET search_path = public"+set+view, false)
		checkRefusal(t, declared+"RETURN ("+query+")"+set+view, false)
	}
}

func TestAClockBeforeTheCatalogIsNotBoundAsBuiltIn(t *testing.T) {
	const (
		declared = "CREATE FUNCTION now() RETURNS timestamptz RETURN timestamptz '2000-01-01';"
		set      = "SET search_path = public, pg_catalog;"
		view     = "CREATE MATERIALIZED VIEW v AS SELECT n FROM t WHERE d < "
	)
	checkRefusal(t, declared+set+view+"now()", true)
	checkRefusal(t, declared+view+"now()", false)
	checkRefusal(t, declared+set+view+"pg_catalog.now()", false)
	checkRefusal(t, declared+set+view+"current_timestamp", false)
}

func checkRefusal(t *testing.T, script string, refused bool) {
	t.Helper()
	file := sqlfile.Read("p.sql", overloadTables+script, nil, func(string) bool { return false })
	if isRefused(t, file) != refused {
		t.Errorf("%s: the mistakes are %v", script, file.Errors)
	}
}

// isRefused reports whether a file has a mistake. Each must be a construct that is not supported or an invalid literal,
// and say what to write instead.
func isRefused(t *testing.T, file *sqlfile.File) bool {
	t.Helper()
	for _, m := range file.Errors {
		isExpected := m.Code == pgerror.FeatureNotSupported || strings.HasPrefix(m.Hint, "write a valid ")
		if !isExpected || m.Hint == "" {
			t.Errorf("unexpected mistake %s: %s (hint %q)", m.Code, m.Msg, m.Hint)
		}
	}
	return len(file.Errors) > 0
}
