package sqlexpr_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/format/jsonvalue"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

func mistakes(b bound) (all []string) {
	for _, e := range b.errs {
		all = append(all, describe(b.File, e))
	}
	return all
}

func TestAllMistakesAreReportedOnce(t *testing.T) {
	got := mistakes(bind("CASE WHEN i THEN lowr(t)\n  WHEN d > 'soon' THEN t::txt\n  WHEN (i = t) BETWEEN b AND b2 THEN 1 + nope END"))
	want := []string{
		"1:18: WHEN needs a boolean, but i is integer (compare it with something)",
		"1:25: the function lowr does not exist or is not supported (did you mean lower?)",
		`2:10: 'soon': "soon" is not a date or a timestamp of the form 2024-12-31 23:59:59+01, in the years 1 to 9999 ()`,
		"2:27: there is no type txt (did you mean text?)",
		"3:11: = cannot compare integer with text (cast one side, as in x::integer)",
		"3:42: there is no column nope ()",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got:\n%s\nwant:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// Most of these are valid in PostgreSQL, and would have another meaning if we ran them.
func TestRefusals(t *testing.T) {
	for _, c := range [][2]string{
		{"random()", "depend only on the rows"},
		{"ifnull(i, 0)", "coalesce"},
		{"round(f, 2)", "round(numeric, integer)"},
		{"format('%I', t)", "one %s for each"},
		{"t::datetime", "use timestamp"},
		{"t::geometry", "there is no type geometry"},
		{"ip = ip", "only carried as text"},
		{"ip::integer", "inet cannot be cast"},
		{"array_agg(i ORDER BY ip)", "only carried as text"},
		{"count(DISTINCT jt)", "cast it to jsonb"},
		{"max(ARRAY[jt])", "cast it to jsonb"},
		{"e = 'Sad'", "not a label of the enum mood"},
		{"row_to_json(i)", "needs the name of a table"},
		{"'Infinity'::numeric", "cannot be infinite"},
		{"extract(epoch FROM date 'infinity')", "isfinite()"},
		{"'10001-01-01'::date", "years 1 to 9999"},
		{"'01/02/2024'::date", "of the form"},
		{"'2024-01-01 10:00 EST'::timestamptz", "of the form"},
		{"ts AT TIME ZONE '+05'", "Europe/Paris"},
		{"(interval '90 minutes')::interval hour", "interval alone"},
		{"ARRAY[ai, ai]", "one dimension"},
		{"'{{1},{2}}'::int[]", "one dimension"},
		{`t COLLATE "en_US"`, "byte by byte"},
		{`t ~ '(a)\1'`, `the escape \1`},
		{"t ~ 'a(?=b)'", "lookahead"},
		{"substring(t FROM '(a|ab)(c|bcd)')", "alternatives begin alike"},
		{"substring(t FROM '(^|&)(.*)')", "alternatives begin alike"},
		{"regexp_match(t, '(.*?)(a+)')", "lazy quantifier"},
		{"regexp_replace(t, 'b*', 'x', 'g')", "write +"},
		{"to_char(ts, 'DDth')", "double quotes"},
		{"extract(hour FROM d)", "no field hour"},
		{"ROW(i, j)", "only in a comparison"},
		{"unnest(ai)", "call it in FROM"},
		{"stddev(DISTINCT i)", "subquery"},
		{"string_agg(DISTINCT t, ',' ORDER BY i)", "only by its arguments"},
		{"lower(DISTINCT t)", "not an aggregate"},
		{"rank()", "add OVER"},
		{"CASE WHEN b THEN 1 / 0 END", "1:27: 1 / 0: division by zero"},
		{strings.Repeat("nullif(", 30) + "i" + strings.Repeat(", j)", 30), "too complex"},
		{"concat(t" + strings.Repeat(", repeat('x', 9000000)", 500) + ")", "more than 16 MiB"},
		{"repeat('xx', 2000000000)", "32 MiB"},
	} {
		if got := mistakes(bind(c[0])); len(got) != 1 || !strings.Contains(got[0], c[1]) {
			t.Errorf("%.60s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestOutput(t *testing.T) {
	for _, c := range [][2]string{
		{"date '2024-02-29'", `"2024-02-29"`},
		{"timestamp '2024-02-29 01:02:03.5'", `"2024-02-29T01:02:03.5Z"`},
		{"interval '26 hours'", `"26:00:00"`},
		{"0.1::real", "0.1"},
		{"1.50", `"1.5"`},
		{"'ab'::bytea", `"\\x6162"`},
		{`'{"bb":1.50,"c":null}'::jsonb`, `{"c": null, "bb": 1.50}`},
		{"ARRAY[date '2024-02-29', NULL]", `["2024-02-29",null]`},
		{"ARRAY['null'::jsonb, '[1]']", "[null,[1]]"},
		{"'{\"b\" :1, \n\"a\":1e2}'::json", `{"b" :1,  "a":1e2}`},
		{"'a'::char(3)", `"a  "`},
		{"ARRAY[timestamp 'infinity', '-infinity']", `["infinity","-infinity"]`},
		{"date '-infinity'", `"-infinity"`},
		{"'NaN'::numeric", `"NaN"`},
		{"to_jsonb('NaN'::numeric)", `"NaN"`},
	} {
		if got := constant(t, bind(c[0])); got != c[1] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
}

func TestInputRestoresOutput(t *testing.T) {
	rows := rowsOf(t, generator{rand.New(rand.NewPCG(1, 1))}.rows(30))
	for i, c := range columns {
		v := bind(c.name).Value
		got, failures := eval(sqlfunc.Input(sqlfunc.Output(v), v.Type).X, rows)
		for row := range rows.N {
			if want := rows.Cols[i].Value(row); value.Compare(got.Value(row), want) != 0 {
				t.Errorf("%s: %v became %v %s", c.name, want, got.Value(row), failures[row])
			}
		}
	}
}

func TestInputOfDecodedValues(t *testing.T) {
	document := func(text string) value.Value {
		v, err := new(jsonvalue.Decoder).Parse([]byte(text), new(vec.Arena))
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
	number := func(text string) value.Value {
		d, _ := decimal.Parse(text)
		return value.DecimalOf(d)
	}
	for _, c := range []struct {
		declared string
		decoded  value.Value
		want     string
	}{
		{"smallint", value.IntOf(40000), "smallint out of range"},
		{"numeric(4,2)", number("1.005"), "1.01"},
		{"numeric(4,2)", number("99.995"), "99.995 is too large for numeric(4,2)"},
		{"varchar(2)", value.StringOf("ab  "), "ab"},
		{"varchar(2)", value.StringOf("abc"), "the text is too long for varchar(2)"},
		{"real", value.FloatOf(1e39), "value out of range: overflow"},
		{"date", value.TimeOf(-1), "1969-12-31"},
		{"timestamp", value.TimeOf(1999), "1970-01-01 00:00:00.000002"},
		{"timestamp(0)", value.TimeOf(6e8), "1970-01-01 00:00:01"},
		{"uuid", value.StringOf("x"), `"x" is not a valid uuid`},
		{"jsonb", document(`{"aa": [1e21, 12345678901234567890], "b": "x"}`), `{"b": "x", "aa": [1000000000000000000000, 12345678901234567890]}`},
		{"jsonb", document(`"a"`), `"a"`},
		{"integer[]", document(`[1, null, "2"]`), "{1,NULL,2}"},
		{"integer[]", document("[1.5]"), `"1.5" is not a valid integer`},
		{"integer[]", document("[[1]]"), "[1] is not a valid integer"},
		{"numeric(3,1)[]", document("[1.25, 2]"), "{1.3,2.0}"},
	} {
		declared := bind("NULL::" + c.declared).Value.Type
		var in vec.Column
		in.Reset(declared.Decoded(), 0)
		if err := in.AppendValue(c.decoded); err != nil {
			t.Fatal(err)
		}
		v := sqlfunc.Input(scalar.NewColumn(scalar.Source{Text: "x"}, 1, types.Type{Type: in.Type, Nullable: true}), declared)
		v, _ = sqlfunc.Cast(v, sqlfunc.Text, sqlfunc.Explicit)
		out, failures := eval(v.X, &vec.Rows{N: 1, Cols: []*vec.Column{&in}})
		_, message, _ := strings.Cut(failures[0], " ") // after the code
		if message != "x: "+c.want && out.Value(0).String() != c.want {
			t.Errorf("%s from %v: got %v %s, want %s", c.declared, c.decoded, out.Value(0), failures[0], c.want)
		}
	}
}

func TestNowIsTheTimeOfTheQuery(t *testing.T) {
	b := bindWith(&sqlexpr.Binder{Now: new(time.Date(2024, 2, 29, 23, 59, 59, 600_000_999, time.UTC))},
		"concat_ws(' / ', now(), current_date, localtimestamp(0))")
	if got, want := constant(t, b), `"2024-02-29 23:59:59.6+00 / 2024-02-29 / 2024-03-01 00:00:00"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestGoFunctions(t *testing.T) {
	describe, err := scalar.NewCustom("show", func(s *string, f float64, d decimal.Decimal) string { return fmt.Sprint(s != nil, f, d) }, scalar.Pure)
	if err != nil {
		t.Fatal(err)
	}
	functions, _ := scalar.NewFunctions([]*scalar.Custom{describe})
	for _, c := range [][2]string{
		{"upper(show('a', 1, 0.1))", `"TRUE 1 0.1"`},
		{"show(NULL, 2.5, 12345678901234567890.1)", `"false 2.5 12345678901234567890.1"`},
	} {
		if got := constant(t, bindWith(&sqlexpr.Binder{Functions: functions}, c[0])); got != c[1] {
			t.Errorf("%s: got %s, want %s", c[0], got, c[1])
		}
	}
	for _, c := range [][2]string{{"show(i, 1, 1)", "1:13: show() needs a string"}, {"shw(t)", "did you mean show?"}} {
		if got := mistakes(bindWith(&sqlexpr.Binder{Functions: functions}, c[0])); len(got) != 1 || !strings.Contains(got[0], c[1]) {
			t.Errorf("%s: got %q, want %q", c[0], got, c[1])
		}
	}
}

func TestWhatThePlannerIsTold(t *testing.T) {
	name := func(id scalar.ColumnID) string { return columns[id-1].name }
	onlyI := func(id scalar.ColumnID) bool { return name(id) == "i" }
	for _, c := range []struct {
		text, plan       string
		rejects, canFail bool
	}{
		{"5 < i AND true", "(i > 5)", true, false},
		{"NOT i = l", "(i <> l)", true, false},
		{"i::numeric = m OR b", "((i::decimal = m) or b)", false, false},
		{"i + 1 IN (1, 2)", "((i + 1) in [1,2])", true, true},
		{"i IS NOT DISTINCT FROM j", "(i == j)", false, false},
		{"i::text LIKE 'a%'", `like(convert<int4 text>(i), "a%")`, true, false},
		{"d < date '1970-01-02' - interval '1' day", `(d < "1970-01-01T00:00:00Z")`, false, false},
	} {
		e := bind(c.text).X
		if plan := e.Format(name); plan != c.plan || sqlfunc.Rejects(e, onlyI) != c.rejects || sqlfunc.CanFail(e) != c.canFail {
			t.Errorf("%s: got %s, %v and %v, want %+v", c.text, plan, sqlfunc.Rejects(e, onlyI), sqlfunc.CanFail(e), c)
		}
	}
	if x, by, ok := sqlfunc.AsShift(bind("interval '1 day' + tz - interval '1 hour'").X); !ok || name(x.Column) != "tz" || by != 23*time.Hour {
		t.Errorf("the shift is %v, %v", by, ok)
	}
	if _, _, ok := sqlfunc.AsShift(bind("tz + interval '1 month'").X); ok {
		t.Error("a month has a fixed length")
	}
}

// FuzzBind checks that no text makes the parser, the binder or a kernel panic, and that a text is either bound or has a
// mistake at a position within it.
func FuzzBind(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(2, 2))}
	for range 50 {
		text := g.expression("any", 3)
		f.Add(text)
		f.Add(text[:g.IntN(len(text))] + text[g.IntN(len(text)):])
	}
	for _, text := range words("count()|sum(*)|mode()|concat()|ARRAY[]|ROW()|(i, j) IN (1, 2)|i BETWEEN (1, 2) AND 3|$1|(t).*|t.*|B'1'|" +
		"NULL[1]|interval(3) '1'|1::numeric(a)|f(a => 1)|DEFAULT|unnest(NULL)|NULL = ANY (NULL)|ai = ANY ('{1}')|array_agg(NULL)") {
		f.Add(text)
	}
	rows := rowsOf(f, g.rows(8))
	f.Fuzz(func(t *testing.T, text string) {
		b := bind(text)
		for _, e := range b.errs {
			if e.Offset < 0 || e.Offset > len(b.File.Text) || e.Msg == "" {
				t.Errorf("the mistake is %v", e)
			}
		}
		switch {
		case b.node != nil && b.Bad() && len(b.errs) == 0:
			t.Error("the value is bad, but there is no mistake")
		case !b.Bad() && len(b.parts) == 0:
			sqlexpr.ColumnName(b.node)
			eval(stored(t, sqlfunc.Output(b.Value)), rows)
			eval(sqlfunc.Key(b.Value), rows)
		}
	})
}
