package sqlexpr_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/compile/planner"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlfile"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/answers"
	"github.com/tridentd/tridentd/internal/test/interpret"
)

func TestDeclaredFunctionsAndTypesAgainstRecordedAnswers(t *testing.T) {
	script, err := os.ReadFile(answers.TablesFile)
	if err != nil {
		t.Fatal(err)
	}
	db, err := interpret.Open(string(script))
	if err != nil {
		t.Fatal(err)
	}
	answers.Check(t, "testdata/*.answers", func(question string) (answers.Result, error) {
		q, err := db.Bind(question)
		if err != nil {
			return answers.Result{}, err
		}
		if q.Root, err = planner.Plan(q.Root, q.IDs); err != nil {
			t.Fatalf("%s: %v", question, err)
		}
		return db.Run(q)
	})
}

// readView reads a file with some declarations and a view of one expression.
func readView(declarations, expression string) *sqlfile.File {
	text := declarations + ";\nCREATE TABLE t (n int, path ltree, doc xml, h hstore, c citext, p pair);\n" +
		"CREATE MATERIALIZED VIEW v AS SELECT " + expression + " FROM t"
	return sqlfile.Read("p.sql", text, nil, func(string) bool { return false })
}

func TestRefusalsNameTheConstructAndAWayAround(t *testing.T) {
	const f = "CREATE FUNCTION f(x int) RETURNS int "
	for _, c := range []struct{ declarations, expression, message, hint string }{
		{f + "LANGUAGE plpgsql AS 'BEGIN x := 1; RETURN x; END'", "f(n)", "in function f (line 1): PL/pgSQL", "CASE"},
		{f + "LANGUAGE plpgsql AS 'BEGIN RETURN 1 / x; EXCEPTION WHEN others THEN RETURN 0; END'", "f(n)", "PL/pgSQL", "Go function"},
		{f + "LANGUAGE plpgsql AS ''", "f(n)", "PL/pgSQL", "CASE"},
		{f + "LANGUAGE c AS 'library', 'f'", "f(n)", "the language c", "in SQL"},
		{f + "LANGUAGE sql AS 'DELETE FROM t; SELECT 1'", "f(n)", "one SELECT", "keep only"},
		{f + "BEGIN ATOMIC END", "f(n)", "one SELECT", "keep only"},
		{f + "LANGUAGE sql AS $a$\n\nSELECT f(x) $a$", "f(n)", "(line 3): f calls itself", "WITH RECURSIVE"},
		{f + "SET timezone = 'Asia/Tokyo' RETURN x", "f(n)", "SET timezone", "AT TIME ZONE"},
		{"CREATE FUNCTION f() RETURNS SETOF int RETURN 1", "f()", "returns rows", "in FROM"},
		{"CREATE AGGREGATE a(int) (sfunc = int4pl, stype = int)", "public.a(n ORDER BY n)", "CREATE AGGREGATE", "array_agg"},
		{"", "array_agg(ARRAY[n])", "one dimension here, and starts at index 1; use jsonb", ""},
		{"", "path <@ 'a.b'", "ltree", "starts_with"},
		{"", "path OPERATOR(public.=) public.subpath(path, 0, 1)", "subpath needs ltree", "string_to_array"},
		{"", "path ~ 'a.*'::lquery", "ltree", "text"},
		{"", "xpath('/a', doc)", "xpath needs XML", "jsonb"},
		{"", "xmlelement(name a, n)", "XML", "jsonb"},
		{"", "current_setting('app.tenant')", "only 'TimeZone'", "filter"},
	} {
		if errs := readView(c.declarations, "n").Errors; len(errs) > 0 {
			t.Errorf("%s is not ignored without a call: %v", c.declarations, errs)
		}
		errs := readView(c.declarations, c.expression).Errors
		if len(errs) != 1 {
			t.Errorf("%s; %s: the mistakes are %v", c.declarations, c.expression, errs)
			continue
		}
		m := errs[0]
		if m.Code != pgerror.FeatureNotSupported || !strings.Contains(m.Msg, c.message) || !strings.Contains(m.Hint, c.hint) {
			t.Errorf("%s; %s: %s: %s; %s", c.declarations, c.expression, m.Code, m.Msg, m.Hint)
		}
	}
}

func TestMistakesInABody(t *testing.T) {
	for body, want := range map[string]pgerror.Code{
		"SELECT n":        pgerror.UndefinedColumn, // which only the caller has
		"SELECT $2":       pgerror.UndefinedParameter,
		"SELECT 1 +":      pgerror.SyntaxError,
		"SELECT ARRAY[x]": pgerror.InvalidFunctionDefinition,
		"SELECT 1 FROM u": pgerror.UndefinedTable,
	} {
		file := readView("CREATE FUNCTION f(x int) RETURNS int LANGUAGE sql AS '"+body+"'", "f(n)")
		if errs := file.Errors; len(errs) != 1 || errs[0].Code != want || !strings.HasPrefix(file.Text[errs[0].Offset:], "f(n)") {
			t.Errorf("%s: the mistakes are %v, want %s at the call", body, errs, want)
		}
	}
}

func TestInliningIsBounded(t *testing.T) {
	var chain strings.Builder
	chain.WriteString("CREATE FUNCTION f0() RETURNS int RETURN 0;")
	for i := range 40 {
		fmt.Fprintf(&chain, "CREATE FUNCTION f%d() RETURNS int RETURN f%d() + f%[2]d();", i+1, i)
	}
	if errs := readView(chain.String(), "f40()").Errors; len(errs) == 0 || errs[0].Code != pgerror.StatementTooComplex {
		t.Errorf("the mistakes are %v", errs)
	}
}

func TestAlteredCompositeType(t *testing.T) {
	db, err := interpret.Open(`CREATE TYPE r AS (a int, b int, c int);
		ALTER TYPE r DROP ATTRIBUTE a, ADD ATTRIBUTE d date, ALTER ATTRIBUTE b TYPE text;
		ALTER TYPE r RENAME ATTRIBUTE c TO e;`)
	if err != nil {
		t.Fatal(err)
	}
	result, err := db.Query("SELECT to_json(ROW(1, 2, '2024-01-01')::r)")
	if err != nil {
		t.Fatal(err)
	}
	if got, want := *result.Rows[0][0], `{"b":"1","e":2,"d":"2024-01-01"}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestConstructsOfDeclaredTypesAndFunctions(t *testing.T) {
	const declarations = "CREATE TYPE pair AS (a int, b int); CREATE FUNCTION sign(int) RETURNS int RETURN 0"
	for expression, want := range map[string][]plan.Construct{
		"to_json(p)": {plan.CompositeFields}, "p IS NULL": {plan.CompositeFields}, "to_json(h)": {plan.HstoreAsJSON},
		"sign(n)": {plan.PreferredOverload}, "h || 'a=>1'": {plan.PreferredOverload},
		"c::text::hstore": {plan.ParsedCast}, "'( 1,2)'::pair": {plan.ParsedCast},
		"p::text": nil, "sign(1.5)": nil, "h || '!'": nil, "'(1,2)'::pair": nil,
	} {
		file := readView(declarations, expression)
		if len(file.Errors) > 0 {
			t.Fatalf("%s: %v", expression, file.Errors)
		}
		if got := file.Views[0].Bound.Constructs; !slices.Equal(got, want) {
			t.Errorf("%s has the constructs %v, want %v", expression, got, want)
		}
	}
}

func TestExpressionsThatWouldDifferFromPostgreSQLAreRefused(t *testing.T) {
	const (
		types     = "CREATE TYPE pair AS (a int, b int); CREATE TYPE e AS ENUM ('x'); CREATE DOMAIN d AS int;"
		toVarchar = "CREATE CAST (e AS varchar) WITH FUNCTION f(e);"
		divide    = "CREATE OPERATOR / (leftarg = numeric, rightarg = int, function = f);"
		checked   = "CREATE DOMAIN positive AS int CHECK (VALUE > 0); CREATE TYPE boxed AS (n positive);"
		small     = "CREATE FUNCTION small(x int) RETURNS bool RETURN x < 5; ALTER DOMAIN positive ADD CHECK (small(VALUE));"
		toInt     = "CREATE CAST (varchar AS int) WITH FUNCTION f(varchar);"
	)
	for _, c := range []struct {
		declarations, expression string
		refused                  bool
	}{
		{toVarchar, "'x'::e::varchar(3)", true},
		{toVarchar, "'{x}'::e[]::varchar[]", true},
		{toVarchar, "'x'::e::text", false},
		{toVarchar + "ALTER TYPE e RENAME TO g", "'x'::g::varchar", true},
		{toVarchar + "CREATE FUNCTION g(e) RETURNS varchar RETURN $1", "g('x')", true},
		{toVarchar + "DROP CAST (e AS varchar)", "'x'::e::varchar", false},
		{toVarchar + "DROP FUNCTION f CASCADE", "'x'::e::varchar", false},
		{toVarchar + "DROP TYPE e CASCADE; CREATE TYPE e AS ENUM ('x')", "'x'::e::varchar", false},
		{"CREATE VIEW w AS SELECT 'x'::e::varchar AS s;" + toVarchar, "(SELECT s FROM w)", false},
		{toInt, "n::varchar::int", true},
		{toInt, "n::text::int + (h -> 'a')::int + '1'::int + (p).a", false},
		{"CREATE CAST (e AS text) WITH INOUT", "'x'::e::text", false},
		{"CREATE CAST (d AS text) WITH FUNCTION f(d)", "n::d::text", false},
		{"CREATE CAST (e AS json) WITH FUNCTION f(e)", "jsonb_build_array('x'::e)", true},
		{divide, "1.5 / n", true},
		{divide, "1 / n + n / 1.5 + 1.5 / 2.5", false},
		{divide + "DROP OPERATOR / (numeric, int)", "1.5 / n", false},
		{"CREATE OPERATOR s./ (leftarg = numeric, rightarg = int, function = f)", "1.5 / n", false},
		{"CREATE OPERATOR < (leftarg = e, rightarg = e, procedure = f)", "'x'::e < ANY ('{x}')", true},
		{"CREATE OPERATOR = (leftarg = e, rightarg = text, function = f)", "'x'::e = 'x'", false},
		{"", "'(1)'::pair", true},
		{checked, "'(0)'::boxed", true},
		{checked, "'(1)'::boxed", false},
		{checked + small, "n::text::boxed", true},
		{checked + small, "ROW(n)::boxed", false},
		{"", "'a'::hstore", true},
	} {
		file := readView(types+c.declarations, c.expression)
		if isRefused(t, file) != c.refused {
			t.Errorf("%v: the mistakes are %v", c, file.Errors)
		}
	}
}

func TestOverridesThatEqualTheBuiltInOnesAreAccepted(t *testing.T) {
	const (
		types     = "CREATE TYPE e AS ENUM ('x');"
		toVarchar = "; CREATE CAST (e AS varchar) WITH FUNCTION f(e)"
		toText    = "; CREATE CAST (int AS text) WITH FUNCTION f(int)"
		toInt     = "; CREATE CAST (varchar AS int) WITH FUNCTION f(varchar)"
		toJSON    = "; CREATE CAST (e AS json) WITH FUNCTION f(e)"
		divide    = "; CREATE OPERATOR / (leftarg = numeric, rightarg = int, function = f)"
		less      = "; CREATE OPERATOR < (leftarg = numeric, rightarg = int, function = f)"
	)
	for _, c := range []struct {
		function, expression string
		equal                bool
	}{
		{"f(e) RETURNS varchar RETURN $1::text" + toVarchar, "'x'::e::varchar(3)", true},
		{"f(v e) RETURNS varchar STRICT RETURN v::text" + toVarchar, "'{x}'::e[]::varchar[]", true},
		{"f(e) RETURNS varchar RETURN upper($1::text)" + toVarchar, "'x'::e::varchar", false},
		{"f(e) RETURNS varchar RETURN coalesce($1::text, '')" + toVarchar, "'x'::e::varchar", false},
		{"f(e) RETURNS varchar RETURN $1::text::varchar(1)" + toVarchar, "'x'::e::varchar", false},
		{"f(e) RETURNS varchar RETURN (SELECT 'x' FROM t)" + toVarchar, "'x'::e::varchar", false},
		{"f(e) RETURNS varchar LANGUAGE c AS 'library', 'f'" + toVarchar, "'x'::e::varchar", false},
		{"f(e) RETURNS json RETURN to_json($1::text)" + toJSON, "jsonb_build_array('x'::e)", true},
		{"f(e) RETURNS json RETURN $1::text::json" + toJSON, "jsonb_build_array('x'::e)", false},
		{"f(int) RETURNS text STRICT LANGUAGE sql AS 'SELECT textin(int4out($1))'" + toText, "n::text", true},
		{"f(int) RETURNS text RETURN textin(int4out($1 + 1))" + toText, "n::text", false},
		{"f(varchar) RETURNS int RETURN int4in(varcharout($1))" + toInt, "n::varchar::int", true},
		{"f(varchar) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN $1::text::int; END'" + toInt, "n::varchar::int", true},
		{"f(varchar) RETURNS int RETURN nullif($1, '')::text::int" + toInt, "n::varchar::int", false},
		{"f(text) RETURNS int RETURN $1::int; CREATE FUNCTION f(varchar) RETURNS int RETURN 0" + toInt, "n::varchar::int", false},
		{"f(numeric, int) RETURNS numeric RETURN $1 / $2::numeric" + divide, "1.5 / n", true},
		{"f(numeric, int) RETURNS numeric RETURN $2::numeric / $1" + divide, "1.5 / n", false},
		{"f(numeric, int) RETURNS numeric RETURN $1 / coalesce($2, 1)::numeric" + divide, "1.5 / n", false},
		{"f(numeric, int) RETURNS int RETURN $1 / $2::numeric" + divide, "1.5 / n", false},
		{"f(numeric, int) RETURNS bool RETURN $1 < $2::numeric" + less, "1.5 < ANY (ARRAY[n])", true},
		{"f(numeric, int) RETURNS bool RETURN $1 <= $2::numeric" + less, "1.5 < n", false},
	} {
		file := readView(types+"CREATE FUNCTION "+c.function, c.expression)
		if isRefused(t, file) == c.equal {
			t.Errorf("%v: the mistakes are %v", c, file.Errors)
		}
		if script, _ := file.TextOf(file.Script()); c.equal && !strings.Contains(script, "CREATE FUNCTION") {
			t.Errorf("%v: the stored script lacks the function:\n%s", c, script)
		}
	}
}

// This is not among the recorded answers, because PostgreSQL 15 reports it as an internal error.
func TestCastOfAnInvalidHstore(t *testing.T) {
	db, err := interpret.Open("")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := db.Query("SELECT s::hstore FROM unnest(ARRAY['a']) s"); pgerror.CodeOf(err) != pgerror.SyntaxError {
		t.Errorf("the error is %v", err)
	}
}

func TestOperatorsThatAnExpressionMayMeanAreRefused(t *testing.T) {
	const (
		ofDomain = "+ (leftarg = d, rightarg = d, function = f)"
		less     = "< (leftarg = numeric, rightarg = bigint, function = f)"
	)
	for _, c := range []struct {
		operator, expression string
		refused              bool
	}{
		{ofDomain, "n::d + n::d", true},
		{ofDomain, "n::d - n::d", false},
		{ofDomain, "1.5 + 2.5", false},
		{ofDomain, "n OPERATOR(pg_catalog.+) n", false},
		{ofDomain + "; DROP OPERATOR + (d, d)", "n::d + n::d", false},
		{ofDomain + "; DROP OPERATOR + (int, int)", "n::d + n::d", true},
		{less, "1.5 < n", true},
		{less, "1.5 < ANY (ARRAY[n])", true},
		{less, "(1.5, 1) < (n, 2)", true},
		{less, "n < 1.5", false},
		{less, "n < 2", false},
		{less, "n < 2::bigint", false},
		{less, "1.5 < '2'", false},
	} {
		file := readView("CREATE DOMAIN d AS int; CREATE OPERATOR "+c.operator, c.expression)
		if isRefused(t, file) != c.refused {
			t.Errorf("%v: the mistakes are %v", c, file.Errors)
		}
	}
}
