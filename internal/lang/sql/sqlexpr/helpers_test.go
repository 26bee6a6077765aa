package sqlexpr_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sqlc-dev/oliphant/ast"

	"github.com/tridentd/tridentd/internal/base/pgerror"
	"github.com/tridentd/tridentd/internal/base/sqltype"
	"github.com/tridentd/tridentd/internal/base/types"
	"github.com/tridentd/tridentd/internal/base/value"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/compile/scalar"
	"github.com/tridentd/tridentd/internal/compile/sqlfunc"
	"github.com/tridentd/tridentd/internal/lang/sql/parse"
	"github.com/tridentd/tridentd/internal/lang/sql/sqlexpr"
)

// column is a column of the test table, with the values that it can have besides null.
type column struct {
	name, declared string
	values         []string
}

func words(s string) []string { return strings.Split(s, "|") }

var (
	texts = words(`|a|A|abc|Hello, World| padded |a%c|a_c|%b%|a\b|né à Zürich|日本語|1|-2.50|true|2024-02-29|a,b,,c|` +
		`x=1&id=42&y=|{1,2}|1 day|aaa|foo bar_baz|"q"|NULL`)
	floats     = words("0|-0|1|-1|0.5|2.5|-3.5|0.1|100|1e10|123456.789|1e-7|3e38|16777217|NaN|Infinity|-Infinity")
	timestamps = words("2024-02-29 12:34:56.789012|2023-01-31 00:00:00|1999-12-31 23:59:59.5|1969-12-31 23:59:59.999999|" +
		"2024-03-31 02:30:00|2024-10-27 02:30:00|2021-01-03 08:00:00|1600-03-01 00:00:01|2500-12-31 18:00:00")
	intervals = words("0|1 day|24 hours|1 mon|30 days|-1 year -2 mons +3 days -04:05:06.7|1 year 1 mon -1 day|00:00:00.000001|" +
		"100 hours 1 minute|-90 minutes|45 days 12:00")
	documents = words(`null|1|1.0|-2.50|"a"|true|[]|{}|[1, "a", null, [2], {"a": 1}]|{"a": 1, "bb": [1, 2], "c": {"a": null, "d": "x"}}|` +
		`{"a": 1.0}|["a", "abc"]|{"1": "é\n\"", "abc": false}`)
)

var columns = []column{
	{"id", "integer", nil}, // the number of the row
	{"b", "boolean", words("true|false")},
	{"b2", "boolean", words("true|false")},
	{"s", "smallint", words("0|1|-1|2|3|7|-32768|32767")},
	{"i", "integer", words("0|1|-1|2|3|-2|5|10|65|1000|-2147483648|2147483647")},
	{"j", "integer", words("0|1|-1|2|3|4|-3|12")},
	{"l", "bigint", words("0|1|-1|3|10000|4294967296|9007199254740993|-9223372036854775808|9223372036854775807")},
	{"m", "numeric(12,2)", words("0|1|-1|0.5|2.5|-2.5|0.01|10|19.99|1234.56|10000|-9999999999.99")},
	{"m2", "numeric(30,6)", words("0|3|-7|0.000001|0.3333|123456789012345678901234.5")},
	{"n", "numeric", words("0|1|-1.5|0.001|3|100|9999|0.00000000000000000000123|12345678901234567890.123456789")},
	{"r", "real", floats},
	{"f", "double precision", append(words("1e300|1e-300|1e23|9007199254740993"), floats...)},
	{"t", "text", texts},
	{"t2", "text", texts},
	{"v", "varchar(5)", words("|a|abc|12|né ")},
	{"y", "bytea", words(`\x|\x00|\x616263|\xff00fe`)},
	{"u", "uuid", words("00000000-0000-0000-0000-000000000000|A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11")},
	{"d", "date", words("2024-02-29|2023-01-31|1970-01-01|1969-12-31|2000-01-01|2021-01-03|1600-03-01|2500-12-31")},
	{"ts", "timestamp", timestamps},
	{"tz", "timestamptz", append(words("2024-06-01T12:00:00+05:30|2024-03-30 01:30|2024-10-27 00:30|2024-10-27 01:10|2023-12-31 23:30"), timestamps...)},
	{"iv", "interval", intervals},
	{"iv2", "interval", intervals},
	{"js", "jsonb", documents},
	{"js2", "jsonb", documents},
	{"ai", "integer[]", words("{}|{1}|{1,2,3}|{2,NULL}|{NULL}|{3,1,1}")},
	{"at", "text[]", words(`{}|{a}|{a,abc}|{c,d}|{bb,-1}|{"x y",NULL,""}`)},
	{"am", "numeric(5,2)[]", words("{}|{1,2.5}|{NULL,0.1}")},
	{"c", "char(4)", words("|a|a b|abc|abcd|né|1| a|a\x01|ok")},
	{"c2", "char(2)", words("|a|12|né|ok")},
	{"ac", "char(2)[]", words(`{}|{a,ab}|{"a ",NULL}|{a}`)},
	{"tm", "time", words("00:00|24:00|23:59:59.999999|12:00|04:05:06.7|04:05:06.07|04:05:06")},
	{"tm2", "time(1)", words("00:00:00.05|23:59:59.96|12:00|04:05:06.7")},
	{"e", "mood", labels},
	{"e2", "mood", labels},
	{"ae", "mood[]", words(`{}|{sad,ok}|{ok,NULL}|{"a, b"}|{ok}`)},
	{"jt", "json", append(words(` { "a" : 1e2 ,"a":[ 1 ,null], "c":{"d" :"\u00e9\/", "n":null}} |`+"[1,\n2]| 1.50 "), documents...)},
	{"nn", "numeric", words("NaN|NaN|0|1|-1.5|100")},
	{"nm", "numeric(6,2)", words("NaN|0|1|-2.5")},
	{"di", "date", words("infinity|-infinity|2024-02-29|1600-03-01")},
	{"tsi", "timestamp", words("infinity|-infinity|2024-02-29 12:34:56.789|2500-12-31 18:00")},
	{"tzi", "timestamptz", words("infinity|-infinity|2024-02-29 12:34:56.789Z|1969-12-31 23:59Z")},
	{"ip", "inet", words("10.0.0.1|10.0.0.0/8|::1")},
}

// labels are those of the enum mood, whose order is not that of their texts.
var labels = words("sad|ok|a, b|abc|Happy")

func declaredTypes() sqlexpr.Types {
	all := sqlexpr.Types{}
	all.Add(sqltype.Enum("mood", labels))
	return all
}

// table is a Scope with the columns above. The parts of its aggregates are further columns.
type table struct {
	*sqlexpr.Binder
	parts []sqlfunc.Part
}

var columnTypes = func() (all []sqlfunc.Type) {
	for _, c := range columns {
		f, _ := parse.Parse("", []byte("SELECT NULL::"+c.declared))
		t, _ := (&sqlexpr.Binder{Types: declaredTypes()}).Type(result(f).GetTypeCast().TypeName)
		all = append(all, t)
	}
	return all
}()

// result returns the first result of a file's first query, or nil.
func result(f *parse.File) *ast.Node {
	if len(f.Statements) == 0 || len(f.Statements[0].Stmt.GetSelectStmt().GetTargetList()) == 0 {
		return nil
	}
	return f.Statements[0].Stmt.GetSelectStmt().TargetList[0].GetResTarget().Val
}

func (s *table) Column(ref *ast.ColumnRef) sqlfunc.Value {
	name := strings.Join(parse.Names(ref.Fields), ".")
	i := slices.IndexFunc(columns, func(c column) bool { return c.name == name })
	if i < 0 {
		return s.Errorf(pgerror.UndefinedColumn, int(ref.Location), "", "there is no column %s", name)
	}
	return sqlfunc.Column(scalar.ColumnID(i+1), name, columnTypes[i], true)
}

func (s *table) Aggregate(call *ast.FuncCall) sqlfunc.Value {
	a := s.Binder.Aggregate(call, s)
	if a == nil {
		return sqlfunc.Value{}
	}
	var results []*scalar.Expr
	for _, p := range a.Parts {
		s.parts = append(s.parts, p)
		results = append(results, scalar.NewColumn(scalar.Source{}, scalar.ColumnID(len(columns)+len(s.parts)), p.Type))
	}
	return a.Finish(results)
}

func (s *table) Window(call *ast.FuncCall) sqlfunc.Value {
	return s.Errorf(pgerror.FeatureNotSupported, int(call.Location), "", "no windows")
}

func (s *table) Subquery(link *ast.SubLink) sqlfunc.Value {
	return s.Errorf(pgerror.FeatureNotSupported, int(link.Location), "", "no subqueries")
}
func (*table) Other(*ast.Node) (sqlfunc.Value, bool)            { return sqlfunc.Value{}, false }
func (*table) Bound(_ *ast.Node, v sqlfunc.Value) sqlfunc.Value { return v }

// bound is an expression over the table.
type bound struct {
	sqlfunc.Value
	*table
	node *ast.Node
	errs []*parse.Error
}

func bind(text string) bound { return bindWith(new(sqlexpr.Binder), text) }

func bindWith(binder *sqlexpr.Binder, text string) bound {
	b := bound{table: &table{Binder: binder}}
	binder.Types = declaredTypes()
	binder.File, b.errs = parse.Parse("test.sql", []byte("SELECT "+text))
	b.node = result(binder.File)
	if b.node != nil {
		b.Value = binder.Value(b.node, b.table)
		b.errs = append(b.errs, binder.Errors()...)
	}
	return b
}

// stored returns an expression as a later run would read it from a stored plan.
func stored(t testing.TB, e *scalar.Expr) *scalar.Expr {
	t.Helper()
	text, err := json.Marshal(e)
	read := new(scalar.Expr)
	if err == nil {
		err = json.Unmarshal(text, read)
	}
	if err == nil {
		err = (*scalar.Functions)(nil).Link(read)
	}
	if err != nil || !read.Equal(e) {
		t.Fatalf("%s was not read back: %v", e.Text, err)
	}
	return read
}

func compile(e *scalar.Expr) *scalar.Program {
	return scalar.Compile(e, func(id scalar.ColumnID) int { return int(id) - 1 })
}

// eval returns the value for each row, and the SQLSTATE and the message for each row that fails.
func eval(e *scalar.Expr, rows *vec.Rows) (*vec.Column, map[int]string) {
	var ctx scalar.Context
	out, failed := new(vec.Column), map[int]string{}
	compile(e).Eval(&ctx, rows, nil, out)
	for _, err := range ctx.Errs {
		failed[int(err.Row)] = string(err.Code) + " " + err.Msg
	}
	return out, failed
}

// rowsOf converts the text of each column of each row.
func rowsOf(t testing.TB, texts [][]*string) *vec.Rows {
	t.Helper()
	rows := &vec.Rows{N: len(texts)}
	for i, typ := range columnTypes {
		in := new(vec.Column)
		in.Reset(types.String.Type, 0)
		for _, row := range texts {
			if row[i] == nil {
				in.AppendNull()
			} else {
				in.AppendStr([]byte(*row[i]))
			}
		}
		out, failed := eval(sqlfunc.Input(scalar.NewColumn(scalar.Source{}, 1, types.String), typ).X, &vec.Rows{N: rows.N, Cols: []*vec.Column{in}})
		if len(failed) > 0 {
			t.Fatalf("column %s: %v", columns[i].name, failed)
		}
		rows.Cols = append(rows.Cols, out)
	}
	return rows
}

// constant evaluates an expression that reads no column, and writes it as a view would.
func constant(t testing.TB, b bound) string {
	t.Helper()
	if len(b.errs) > 0 {
		t.Fatal(b.errs[0])
	}
	out, failed := eval(sqlfunc.Output(b.Value), &vec.Rows{N: 1})
	if len(failed) > 0 {
		t.Fatal(failed)
	}
	return string(value.AppendJSON(nil, out.Value(0)))
}

func describe(f *parse.File, e *parse.Error) string {
	line, column := f.Position(e.Offset)
	return fmt.Sprintf("%d:%d: %s (%s)", line, column, e.Msg, e.Hint)
}
