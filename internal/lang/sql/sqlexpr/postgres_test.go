//go:build realsql

package sqlexpr_test

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/tridentd/tridentd/internal/base/aggcell"
	"github.com/tridentd/tridentd/internal/base/aggfunc"
	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

const (
	null   = "<null>"
	failed = "<error> "
)

// judge is PostgreSQL with the same rows as ours.
type judge struct {
	conn   *pgx.Conn
	locale sqlfunc.Locale
	texts  [][]*string
	rows   *vec.Rows
}

// each returns the text or the error of a query for each row. The query is planned once, over a table, so that
// PostgreSQL cannot treat the row's values as constants.
const each = `CREATE FUNCTION each_row(query text, n integer) RETURNS SETOF text LANGUAGE plpgsql AS $$
DECLARE answer text;
BEGIN
	EXECUTE 'PREPARE q(integer) AS ' || query;
	FOR id IN 0..n-1 LOOP
		BEGIN
			EXECUTE format('EXECUTE q(%s)', id) INTO answer;
			RETURN NEXT coalesce(answer, '<null>');
		EXCEPTION WHEN OTHERS THEN RETURN NEXT '<error> ' || SQLSTATE || ' ' || SQLERRM;
		END;
	END LOOP;
	DEALLOCATE q;
END $$`

func newJudge(t *testing.T, g generator, locale sqlfunc.Locale) *judge {
	options := testenv.CollationC
	if locale.Unicode {
		options = "TEMPLATE template0 ENCODING 'UTF8' LC_COLLATE 'C' LC_CTYPE 'C.UTF-8'"
	}
	config, err := pgx.ParseConfig(testenv.Postgres(t).Database(t, options))
	if err != nil {
		t.Fatal(err)
	}
	config.DefaultQueryExecMode = pgx.QueryExecModeExec
	j := &judge{texts: g.rows(30), locale: locale}
	if j.conn, err = pgx.ConnectConfig(t.Context(), config); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { j.conn.PgConn().Conn().Close() })
	var definitions []string
	for _, c := range columns {
		definitions = append(definitions, c.name+" "+c.declared)
	}
	script := "SET timezone = 'UTC'; SET jit = off; SET plan_cache_mode = force_generic_plan; " + each +
		"; CREATE TYPE mood AS ENUM ('" + strings.Join(labels, "', '") + "'); CREATE TABLE sample (" + strings.Join(definitions, ", ") + ");"
	for _, row := range j.texts {
		script += "INSERT INTO sample VALUES (" + *row[0]
		for _, text := range row[1:] {
			if text == nil {
				script += ", NULL"
			} else {
				script += ", " + quote(*text)
			}
		}
		script += ");"
	}
	script += "SET timezone = " + quote(locale.Location().String())
	if err := j.conn.PgConn().Exec(t.Context(), script).Close(); err != nil {
		t.Fatal(err)
	}
	j.rows = rowsOf(t, j.texts)
	return j
}

func (j *judge) bind(text string) bound { return bindWith(&sqlexpr.Binder{Locale: j.locale}, text) }

func quote(s string) string { return "'" + strings.ReplaceAll(s, "'", "''") + "'" }

func (j *judge) answers(t *testing.T, query string, n int) ([]string, error) {
	rows, _ := j.conn.Query(t.Context(), "SELECT each_row($1, $2)", query, n)
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

// asText evaluates the text of a value, from a stored plan.
func (j *judge) asText(t *testing.T, v sqlfunc.Value, rows *vec.Rows) (all []string) {
	text, _ := j.locale.Cast(v, sqlfunc.Text, sqlfunc.Explicit)
	out, failures := eval(stored(t, text.X), rows)
	for i := range rows.N {
		switch {
		case failures[i] != "":
			all = append(all, failed+failures[i])
		case out.IsNull(i):
			all = append(all, null)
		default:
			all = append(all, string(out.Str[i]))
		}
	}
	return all
}

// limits matches the errors for what PostgreSQL has and we lack, which the reference lists.
var limits = regexp.MustCompile(`years 1 to 9999|cannot be infinite|extract cannot take an infinite|has a word boundary|` +
	`more than 1000 digits|one dimension`)

func agree(got, want string) bool {
	return got == want || isFailure(got) && (codeOf(got) == codeOf(want) || limits.MatchString(got))
}

// codeOf returns the SQLSTATE of an answer, or none if it is a value.
func codeOf(answer string) pgerror.Code {
	failure, ok := strings.CutPrefix(answer, failed)
	if !ok {
		return ""
	}
	code, _, _ := strings.Cut(failure, " ")
	return pgerror.Code(code)
}

// sharesCode reports whether PostgreSQL has refused a query, or failed for a row, with the code of one of the mistakes.
func sharesCode(mistakes []*parse.Error, answers []string, err error) bool {
	var codes []pgerror.Code
	if refusal, ok := errors.AsType[*pgconn.PgError](err); ok {
		codes = append(codes, pgerror.Code(refusal.Code))
	}
	for _, answer := range answers {
		if isFailure(answer) {
			codes = append(codes, codeOf(answer))
		}
	}
	return slices.ContainsFunc(mistakes, func(m *parse.Error) bool { return slices.Contains(codes, m.Code) })
}

// roughly is agree for floats whose last digits may differ.
func roughly(tolerance float64) func(got, want string) bool {
	return func(got, want string) bool {
		a, errA := strconv.ParseFloat(got, 64)
		b, errB := strconv.ParseFloat(want, 64)
		return agree(got, want) || errA == nil && errB == nil && math.Abs(a-b) <= tolerance*math.Abs(b)
	}
}

// check compares an expression's name, its type, and its value or failure for each row.
func (j *judge) check(t *testing.T, text string, same func(got, want string) bool) {
	t.Helper()
	want, err := j.answers(t, "SELECT ("+text+")::text FROM sample WHERE id = $1", j.rows.N)
	b := j.bind(text)
	switch {
	case len(b.errs) > 0:
		agreed := sharesCode(b.errs, want, err)
		unreachable := strings.Contains(b.errs[0].Msg, "has no field") // PostgreSQL says that only for a row that gets there
		if !agreed && !unreachable && !limits.MatchString(b.errs[0].Msg) && !j.hasFailingConstant(t, text) {
			t.Errorf("%s\n\tis refused with %s: %v; PostgreSQL: %v %q", text, b.errs[0].Code, b.errs[0], err, slices.Compact(want))
		}
		return
	case err != nil && strings.Contains(err.Error(), "character varying[]"): // which we do not tell from text[]
		return
	case err != nil:
		t.Errorf("%s\n\tis accepted, but PostgreSQL says %v", text, err)
		return
	}
	j.checkType(t, text, b)
	if !slices.ContainsFunc(want, func(s string) bool { return !isFailure(s) }) && j.hasFailingConstant(t, text) {
		return
	}
	got := j.asText(t, b.Value, j.rows)
	for i := range got {
		switch {
		case same(got[i], want[i]):
		case isFailure(got[i]) != isFailure(want[i]) && j.skipsOperands(text, b):
		case isFailure(got[i]) && isFailure(want[i]) && j.hasFailingPart(t, text, i, codeOf(got[i])):
		default:
			t.Errorf("%s\n\tis %q, but %q in PostgreSQL, for%s", text, got[i], want[i], j.describeRow(b.X, i))
			return
		}
	}
	checkProperties(t, text, b.Value, j.rows, got)
}

// hasFailingPart reports whether PostgreSQL gives a code for a part of an expression in parentheses. If several operands
// fail for a row, SQL does not say which error comes first.
func (j *judge) hasFailingPart(t *testing.T, text string, row int, code pgerror.Code) bool {
	return slices.ContainsFunc(parenthesized(text), func(part string) bool {
		want, err := j.answers(t, "SELECT "+part+"::text FROM sample WHERE id = $1", row+1)
		return err == nil && codeOf(want[row]) == code
	})
}

// hasFailingConstant reports whether a part of an expression in parentheses fails for every row, both here and in
// PostgreSQL. Each evaluates such a part either at once, or for the rows that reach it, or never if another constant makes
// it needless, as in 1/0 + NULL. They do not always choose the same.
func (j *judge) hasFailingConstant(t *testing.T, text string) bool {
	return slices.ContainsFunc(parenthesized(text), func(part string) bool {
		if len(j.bind(part).errs) == 0 {
			return false
		}
		want, err := j.answers(t, "SELECT "+part+"::text WHERE $1 = 0", 1)
		return err == nil && isFailure(want[0])
	})
}

// skipsOperands reports whether a constant makes an operand needless, so that it need not fail: either the whole
// expression is a constant although it reads columns, or a part of it is always null. PostgreSQL computes fewer constants
// in advance than we do, and more for some functions.
func (j *judge) skipsOperands(text string, b bound) bool {
	reads := func(part string) bool { b := j.bind(part); return !b.Bad() && len(b.X.Columns()) > 0 }
	return slices.ContainsFunc(parenthesized(text), func(part string) bool {
		p := j.bind(part)
		return !p.Bad() && p.X.Op == scalar.Constant && p.X.Value.IsNull() || b.X.Op == scalar.Constant && reads(part)
	})
}

func parenthesized(text string) (parts []string) {
	var open []int
	for i, c := range text {
		if c == '(' {
			open = append(open, i)
		} else if c == ')' && len(open) > 0 {
			parts, open = append(parts, text[open[len(open)-1]:i+1]), open[:len(open)-1]
		}
	}
	return parts
}

func isFailure(s string) bool { return strings.HasPrefix(s, failed) }

func (j *judge) checkType(t *testing.T, text string, b bound) {
	t.Helper()
	described, err := j.conn.PgConn().Prepare(t.Context(), "", "SELECT "+text+" FROM sample", nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	f, id := described.Fields[0], b.Value.Type.Plain().OID()
	if b.Value.Type.Elem().IsEnum() {
		if err := j.conn.QueryRow(t.Context(), "SELECT $1::regtype::oid", b.Value.Type.Format()).Scan(&id); err != nil {
			t.Fatal(err)
		}
	}
	varchar := id == 25 && f.DataTypeOID == 1043 || id == 1009 && f.DataTypeOID == 1015
	if name := sqlexpr.ColumnName(b.node); name != f.Name || id != f.DataTypeOID && !varchar {
		t.Errorf("%s\n\tis %s of type %s, but %s of type %d in PostgreSQL", text, name, b.Value.Type, f.Name, f.DataTypeOID)
	}
}

func (j *judge) describeRow(e *scalar.Expr, row int) (text string) {
	for i, c := range columns {
		s := j.texts[row][i]
		if slices.Contains(e.Columns(), scalar.ColumnID(i+1)) {
			if s == nil {
				s = new(null)
			}
			text += fmt.Sprintf(" %s=%q", c.name, *s)
		}
	}
	return text
}

// checkProperties compares what a planner is told about an expression with its results.
func checkProperties(t *testing.T, text string, v sqlfunc.Value, rows *vec.Rows, results []string) {
	t.Helper()
	out, failures := eval(v.X, rows)
	var passed []int32
	if v.Type == sqlfunc.Bool {
		passed = compile(v.X).Filter(new(scalar.Context), rows, nil, nil)
	}
	for i, result := range results {
		isNull := func(id scalar.ColumnID) bool { return rows.Cols[id-1].IsNull(i) }
		switch {
		case failures[i] != "" && !sqlfunc.CanFail(v.X) && !strings.Contains(failures[i], "an infinite date"): // see CanFail
			t.Errorf("%s fails, although it cannot: %s", text, failures[i])
		case isFailure(result):
		case failures[i] != "" || out.IsNull(i) != (result == null) || result != null && v.Text != nil && !sameNumber(out.Value(i), result):
			t.Errorf("%s is %v %s, but its text is %s", text, out.Value(i), failures[i], result)
		case out.IsNull(i) && !v.X.Type.Nullable, !out.IsNull(i) && sqlfunc.Strict(v.X, isNull):
			t.Errorf("%s is %s, against its rule for nulls", text, result)
		case v.Type == sqlfunc.Bool && (slices.Contains(passed, int32(i)) != (result == "true") || result == "true" && sqlfunc.Rejects(v.X, isNull)):
			t.Errorf("%s is %s, but not as a filter", text, result)
		}
	}
}

func sameNumber(v value.Value, text string) bool {
	if strings.Contains(text, ".") {
		text = strings.TrimSuffix(strings.TrimRight(text, "0"), ".")
	}
	return v.String() == text
}

func TestAgainstPostgreSQL(t *testing.T) { compareForms(t, sqlfunc.Locale{}) }

func TestAgainstPostgreSQLInALocale(t *testing.T) {
	compareForms(t, sqlfunc.Locale{Zone: "Europe/Paris", Unicode: true})
}

func compareForms(t *testing.T, locale sqlfunc.Locale) {
	rounds, random := 1, 300
	if testenv.Full() {
		rounds, random = 10, 20_000
	}
	g := generator{rand.New(rand.NewPCG(1, uint64(random)))}
	j := newJudge(t, g, locale)

	t.Run("each form", func(t *testing.T) {
		for _, class := range slices.Sorted(maps.Keys(forms)) {
			for _, form := range forms[class] {
				for range rounds + rounds*strings.Count(form, "¦")/2 {
					j.check(t, g.fill(form, g.oneOf(unions["any"]), 0), agree)
				}
			}
		}
	})
	t.Run("nested forms", func(t *testing.T) {
		for range random {
			j.check(t, g.expression(g.oneOf("any¦any¦bool¦text¦special"), 2+g.IntN(2)), agree)
		}
	})
	t.Run("examples", func(t *testing.T) {
		for text := range strings.Lines(examples) {
			for text := range strings.SplitSeq(text, " ; ") {
				j.check(t, strings.TrimSpace(text), agree)
			}
		}
	})
	t.Run("regular expressions", func(t *testing.T) {
		accepted := 0
		for range random / 5 {
			text := g.fill(regexForms[g.IntN(len(regexForms))], "", 0)
			text = strings.Replace(text, "PATTERN", g.pattern(2), 1)
			if len(j.bind(text).errs) == 0 { // many are refused on purpose
				j.check(t, text, agree)
				accepted++
			}
		}
		if accepted < random/20 {
			t.Errorf("only %d patterns were accepted", accepted)
		}
	})
	t.Run("transcendental functions", func(t *testing.T) {
		for _, name := range words("exp|ln|log|cbrt|atan|asin|acos") {
			j.check(t, name+"(f)", roughly(1e-15))
			j.check(t, name+"(m::float8 / 7)", roughly(1e-14))
		}
		for _, text := range words("f ^ r|power(r, j)|power(m::float8, 0.3)|atan2(f, r)|sin(j)|cos(j)|tan(j)") {
			j.check(t, text, roughly(1e-15))
		}
	})
	t.Run("aggregates", func(t *testing.T) {
		for _, form := range aggregateForms {
			for range 2 * rounds {
				j.checkAggregate(t, g.fill(form+"«¦¦ FILTER (WHERE <bool>)»", "", 0), agree)
			}
		}
		for _, form := range floatAggregateForms {
			for range 2 * rounds {
				j.checkAggregate(t, g.fill(form+"«¦¦ FILTER (WHERE <bool>)»", "", 0), roughly(1e-6))
			}
		}
	})
	t.Run("set-returning functions", func(t *testing.T) {
		for _, form := range setForms {
			for range rounds {
				j.checkSet(t, g.fill(form, "", 0))
			}
		}
	})
}

// examples are expressions that the generator does not write, valid or not.
const examples = `1 ; 1e-3 ; .5 ; 'a' ; NULL ; 1/0 ; 7/2 ; -7/2 ; -7%2 ; 1/3.0
CASE WHEN b THEN 1/0 END ; CASE WHEN j <> 0 THEN 10/j END
i + '1' ; i = '1.5' ; '1' + '2' ; 'a' || 'b' ; 'a' || 1 ; i = t ; d + '1' ; ts - '1 day' ; ts + '1 day' ; d < '2024-01-01 10:00' ; r = '0.1' ; r = 0.1
NULL = NULL ; NULL IS NULL ; NULL || t ; coalesce(NULL, NULL) ; nullif(i, r) ; nullif(d, ts) ; b AND 't' ; b AND i ; length(i) ; round(f, 2)
(3, 3 = ANY ('{1,2}')) IS DISTINCT FROM (abs(s), true) ; abs(s) > 1 AND 3 < ALL ('{4,2}') ; 3 = ANY ('{1,NULL}')
round('1.5') ; abs('1') ; abs(s) ; s + s ; s * 2 ; m * 1.5 / 3 / 7 ; (m / 3) * 1000000 / 7 ; 100.00 * m / m2 ; ai = '{1}' ; ai || NULL ; js = '1' ; js || '[1]' ; y || 'a'
'inf'::real
1e15::float8 ; 1e14::float8 ; 1e6::real ; 0.0001::float8 ; 0.00001::float8 ; 5e22::float8 ; 33554448::real
'2024-01-01T10:00:00.1234565Z'::timestamptz ; interval '1' year ; interval '-5' minute
'{"b":1,"aa":2,"b":3}'::jsonb ; '"\ud83d\ude00\u0001\/"'::jsonb
ARRAY[d] ; ARRAY[iv] < ARRAY[iv2] ; ARRAY[b] ; ARRAY[js] ; ARRAY[y] ; to_jsonb(ARRAY[tz])
'abcdef'::varchar(3) ; am || 1.25 ; to_jsonb(am) ; CAST(i AS float) ; i::decimal(4) ; int4(m) ; text(i) ; b::bigint ; d::int
10::float8 ^ -5 ; 2 ^ 0.5::float8 ; exp(1::float8) ; ln(10::float8)
power(0.0, 0.5) ; 1.1 ^ 2000 ; 1.0 ^ 1e10 ; ln(1e-500)
array_prepend(i, ai) ; character_length(t) ; pow(j, 2) ; log10(100::real) ; timezone('UTC', d) ; make_timestamptz(2024, j, 1, 0, 0, 0) ; jsonb_extract_path(js, 'c', 'd') ; substr(t, j, j)
jt = jt ; greatest(jt, jt) ; nullif(jt, jt) ; jt IN ('1', '2') ; ARRAY[jt] @> ARRAY[jt] ; e = t ; e = 'nope' ; e + 1 ; d::time ; '{"a":'::json
'"\u0000"'::jsonb ; js = '"\u0000"' ; ('"\u000' || j || '"')::jsonb ; '"\\u0000"'::jsonb ; '"\u0000"'::json ; '"\u0000"'::json::jsonb ; '"\u0000"'::json #>> '{}' ; ARRAY['"\u000' || j || '"']::text[]::jsonb[]
'12:00 AM'::time ; '13:00 PM'::time ; '2024-02-29 04:05:06+02'::time ; '04:05Z'::time ; '23:59:60'::time ; '24:00:01'::time ; '4'::time ; ''::time ; '+NaN'::real ; extract(month FROM date 'infinity')
t LIKE 'a\' ; t ~ '(' ; t ~ 'a**' ; t ~ '[b-a]' ; t ~ 'a{2,1}' ; t ~ 'a{' ; t ~ '\.' ; t ~* '[^A]' ; E'a\nb' ~ 'a.b' ; E'a\n' ~ 'a$' ; encode(repeat('a', 57)::bytea, 'base64')`

// subject is a different text of a, b and c for each row.
const subject = "left(translate(md5(id::text), '0123456789def', 'aaaaabbbbbcab'), id % 9)"

var regexForms = []string{
	subject + " ~ 'PATTERN'", "regexp_match(" + subject + ", 'PATTERN')", "regexp_match(" + subject + ", 'PATTERN')",
	"regexp_replace(" + subject + `, 'PATTERN', «'X'¦'<\1>'»«¦, 'g'»)`, "regexp_split_to_array(" + subject + ", 'PATTERN')",
}

func (g generator) pattern(depth int) (text string) {
	for range 1 + g.IntN(3) {
		atom := g.oneOf("a¦b¦c¦a¦b¦.¦[ab]")
		if depth > 0 && g.IntN(2) == 0 {
			atom = g.oneOf("(¦(¦(?:") + g.pattern(depth-1-g.IntN(2)) + g.oneOf("¦¦¦¦¦¦|"+g.pattern(0)+"¦|"+g.pattern(0)+"¦|^¦|$") + ")"
		}
		text += atom + g.oneOf("¦¦¦¦¦¦¦*¦+¦?¦?¦{2}¦{1,2}¦*?¦+?¦??¦{2}?")
	}
	return text
}

var aggregateForms = []string{
	"count(*)", "count(«¦DISTINCT» <any>)", "«sum¦avg»(«¦DISTINCT» <exact>)", "«sum¦avg»(«¦DISTINCT» m / 3)", "«sum¦avg»(<iv>)",
	"«sum¦avg»(CASE WHEN b THEN m2 ELSE 0 END)", "«sum¦avg»(coalesce(m, 0))", "100.00 * sum(CASE WHEN b THEN m * m ELSE 0 END) / sum(m2)",
	"avg(m) / 7 + count(*)", "«min¦max»(«<exact>¦<text>¦<time>¦<array>¦am¦m / 3»)", "«min¦max»(justify_interval(<iv>))",
	"«bool_and¦bool_or¦every»(<bool>)", "«variance¦var_samp¦var_pop¦stddev¦stddev_samp¦stddev_pop»(«<exact>¦m / 3¦1.50»)",
	"array_agg(«<scalar>¦js» ORDER BY «<text>¦<int>¦f¦iv¦js¦ai» «¦DESC» «¦NULLS FIRST¦NULLS LAST», id)", "array_agg(DISTINCT «<int>¦<text>¦d»)",
	"string_agg(<text>, «','¦NULL¦t2» ORDER BY id DESC)", "string_agg(DISTINCT t, '; ' ORDER BY t DESC)", "jsonb_agg(<any> ORDER BY id)",
	"jsonb_object_agg(coalesce(<text>, ''), <any> ORDER BY id)", "mode() WITHIN GROUP (ORDER BY «<int>¦<text>¦m / 3¦ai» «¦DESC»)",
	"percentile_disc(«0¦0.5¦0.9¦1¦NULL::float8») WITHIN GROUP (ORDER BY «<exact>¦<text>¦d» «¦DESC»)",
	"percentile_cont(«0¦0.5¦0.9¦1») WITHIN GROUP (ORDER BY <exact> «¦DESC»)", "regr_count(j, m)",
	"«min¦max»(«c¦e¦tm¦nn¦nm¦di¦tzi¦ae»)", "«sum¦avg»(«¦DISTINCT» «nn¦nm¦tm»)", "«variance¦stddev_pop»(«nn¦nm»)", "count(DISTINCT «c¦e¦nn¦tsi¦coalesce(c, c2)»)",
	"array_agg(id ORDER BY «c¦e¦tm¦nn¦di» «¦DESC», id)", "array_agg(DISTINCT «e¦c»)", "mode() WITHIN GROUP (ORDER BY «e¦c¦nm»)",
	"json_agg(«<any>¦jt¦nn¦ai¦ROW(i, t)» ORDER BY id)", "json_object_agg(coalesce(<text>, ''), «<any>¦jt» ORDER BY id)",
	"jsonb_agg(«nn¦jt¦ROW(i, tz)» ORDER BY id)",
	"«bit_and¦bit_or¦bit_xor»(«s¦i¦j¦l»)", "jsonb_agg(DISTINCT tz)",
}

var floatAggregateForms = []string{
	"«sum¦avg»(«¦DISTINCT» «j::real¦m::float8»)", "«min¦max»(abs(<float>))", "«variance¦var_pop¦stddev¦stddev_pop»(«j::real¦m::float8»)",
	"«corr¦covar_pop¦covar_samp¦regr_slope¦regr_intercept»(id * id + 0.5, j + sqrt(id))",
	"regr_«avgx¦avgy¦sxx¦syy¦sxy¦r2»(«id * id + 0.5¦1», «j + sqrt(id)¦2»)",
}

// groupOf assigns the rows to groups of different sizes. The group 0 is empty.
func groupOf(row int) int { return int(math.Sqrt(float64(row))) + 1 }

const groups = 7

func (j *judge) checkAggregate(t *testing.T, text string, same func(got, want string) bool) {
	t.Helper()
	want, err := j.answers(t, "SELECT ("+text+")::text FROM sample WHERE floor(sqrt(id)) + 1 = $1", groups)
	b := j.bind(text)
	if err != nil || len(b.errs) > 0 {
		t.Errorf("%s: %v; PostgreSQL: %v", text, b.errs, err)
		return
	}
	j.checkType(t, text, b)
	results := &vec.Rows{N: groups, Cols: make([]*vec.Column, len(columns))}
	for _, p := range b.parts {
		results.Cols = append(results.Cols, j.accumulate(t, p))
	}
	for i, got := range j.asText(t, b.Value, results) {
		if !same(got, want[i]) {
			t.Errorf("%s\n\tis %q, but %q in PostgreSQL, for group %d", text, got, want[i], i)
			return
		}
	}
}

// accumulate computes a part for each group, as the table of aggregate functions defines it.
func (j *judge) accumulate(t *testing.T, p sqlfunc.Part) *vec.Column {
	var args []*vec.Column
	for _, x := range p.Args {
		column, failures := eval(stored(t, x), j.rows)
		args = append(args, column)
		if len(failures) > 0 {
			t.Fatalf("%s: %v", x.Text, failures)
		}
	}
	values := make([][]value.Value, groups)
	for row := range j.rows.N {
		v := value.BoolOf(true)
		if len(args) > 0 {
			v = args[0].Value(row)
		}
		if !v.IsNull() && (p.Fn != aggfunc.CountIf || v.Bool()) {
			values[groupOf(row)] = append(values[groupOf(row)], v)
		}
	}
	out := new(vec.Column)
	out.Reset(p.Type.Type, 0)
	for _, all := range values {
		if err := out.AppendValue(reduce(t, p, all)); err != nil {
			t.Fatal(err)
		}
	}
	return out
}

func reduce(t *testing.T, p sqlfunc.Part, all []value.Value) value.Value {
	slices.SortFunc(all, value.Compare)
	switch name := p.Fn.Name; {
	case name == "count" || name == "count_if":
		return value.IntOf(int64(len(all)))
	case name == "count_distinct":
		return value.IntOf(int64(len(slices.CompactFunc(all, func(a, b value.Value) bool { return value.Compare(a, b) == 0 }))))
	case name == "collect_by":
		return value.ListOf(all)
	case len(all) == 0:
		return value.NullValue()
	case name == "min":
		return all[0]
	case name == "max":
		return all[len(all)-1]
	}
	totals := aggcell.NewTotals(p.Fn.Name, p.Args[0].Type.Kind.String())
	for _, v := range all {
		if err := totals.Add(v, false); err != nil {
			t.Fatal(err)
		}
	}
	results, err := aggcell.Results(nil, totals.AppendCell(nil))
	if err != nil {
		t.Fatal(err)
	}
	return results[0]
}

var setForms = []string{
	"unnest(«<array>¦am»)", "generate_series(j, «5¦s % 9¦l % 9»«¦, j¦, -2»)", "generate_series(«d¦ts», d + 70, «'1 mon'¦'30 days 1 hour'¦'-1 day'»)",
	"jsonb_array_elements«¦_text»(js)", "jsonb_each«¦_text»(js)", "jsonb_object_keys(js)", "string_to_table(t, ','«¦, 'a'»)",
	"json_array_elements«¦_text»(jt)", "json_each«¦_text»(jt)", "json_object_keys(jt)", "unnest(«ac¦ae»)",
	"regexp_split_to_table(t, <regex>)", "regexp_matches(t, <regex>)", `regexp_matches(t, «'(\w)(b)?'¦'[A,]'», «'g'¦'gi'»)`,
	"generate_series(tz - interval '2 days', tz + interval '2 days', «'1 day'¦'24 hours'¦'1 day 7 hours'»)",
}

func (j *judge) checkSet(t *testing.T, text string) {
	t.Helper()
	b := j.bind(text)
	b.Binder = &sqlexpr.Binder{Locale: j.locale}
	set := b.SetReturning(b.node.GetFuncCall(), b.table)
	if set == nil {
		t.Fatalf("%s: %v", text, b.Errors())
	}
	lists, failures := eval(stored(t, set.List), j.rows)
	element := scalar.NewColumn(scalar.Source{}, 1, set.List.Type)
	element.Type.Type, element.Type.Nullable = vec.Type{Kind: set.List.Type.Elem}, true
	for k, column := range set.Columns(element) {
		want, err := j.answers(t, fmt.Sprintf("SELECT array_to_string(ARRAY(SELECT %s::text FROM %s), '|', '%s') FROM sample WHERE id = $1",
			set.Names[k], text, null), j.rows.N)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		texts := j.asText(t, column, &vec.Rows{N: lists.Elems.Len(), Cols: []*vec.Column{lists.Elems}})
		for row := range j.rows.N {
			got := ""
			if failures[row] != "" {
				got = failed + failures[row]
			} else {
				span := lists.List[row]
				if !lists.IsNull(row) {
					got = strings.Join(texts[span.Start:span.Start+span.Len], "|")
				}
			}
			if !agree(got, want[row]) {
				t.Errorf("%s\n\tis %q, but %q in PostgreSQL, for%s", text, got, want[row], j.describeRow(set.List, row))
			}
		}
	}
}
