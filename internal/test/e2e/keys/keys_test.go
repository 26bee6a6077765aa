package keys_test

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/internal/operate/datadir"
	"github.com/tridentd/tridentd/internal/server"
	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/state"
)

func TestMain(m *testing.M) { e2e.Main(m) }

// column is a type with some of its values, as JSON. A null is added to them.
type column struct {
	typ    string
	values []string
}

var inSQL = []column{
	{"text", []string{`"ann"`, `"a\nb"`, `"=1+1"`, `"\"quoted\""`, `"back\\n"`}},
	{"varchar(4)", []string{`"ab"`}},
	{"char(4)", []string{`"ab"`}},
	{"bigint", []string{`-5`, `9007199254740993`}},
	{"numeric(12,2)", []string{`5`, `-0.1`}},
	{"numeric", []string{`1.50`, `"NaN"`}},
	{"real", []string{`0.1`, `"Infinity"`}},
	{"double precision", []string{`1e30`, `0.30000000000000004`, `"NaN"`}},
	{"boolean", []string{`true`, `false`}},
	{"bytea", []string{`"\\x00ff"`}},
	{"uuid", []string{`"a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"`}},
	{"date", []string{`"2026-01-06"`, `"infinity"`}},
	{"time", []string{`"10:00:00.5"`}},
	{"timestamp", []string{`"2026-01-06T10:00:00.5"`}},
	{"timestamptz", []string{`"2026-01-05T18:30:00Z"`, `"-infinity"`}},
	{"interval", []string{`"1 mon 2 days"`, `"-1 day"`}},
	{"mood", []string{`"sad"`}},
	{"jsonb", []string{`{"b": 1.50, "a": [1, "x"]}`, `"text"`, `5`, `[1, 2]`}},
	{"integer[]", []string{`[1, null]`, `[]`}},
	{"text[]", []string{`["a b", "c,d"]`}},
	{"numeric(5,2)[]", []string{`[1.5]`}},
	{"date[]", []string{`["2026-01-06"]`}},
	{"timestamptz[]", []string{`["2026-01-06T10:00:00Z"]`}},
}

var inYAML = []column{
	{"string", []string{`"ann"`, `"a\tb"`, `"@bob"`}},
	{"int", []string{`-5`}},
	{"float", []string{`0.30000000000000004`}},
	{"decimal", []string{`"5.00"`}},
	{"bool", []string{`true`}},
	{"bytes", []string{`"+/8="`}},
	{"timestamp", []string{`"2026-01-06T10:00:00.123456789Z"`}},
	{"any", []string{`1.5`, `"x"`, `[1, "a"]`, `{"a": 1}`}},
}

// records returns the input in which record n has the nth value of each column, and the number of records.
func records(columns []column) (string, int) {
	var lines []string
	for n, more := 0, true; more; n++ {
		more = false
		line := fmt.Sprintf(`{"n": %d`, n)
		for i, c := range columns {
			if n < len(c.values) {
				line += fmt.Sprintf(`, "c%d": %s`, i, c.values[n])
				more = true
			}
		}
		lines = append(lines, line+"}")
	}
	return e2e.Lines(lines...), len(lines)
}

func TestEveryPrintedKeyOfSQLFindsItsRow(t *testing.T) {
	t.Parallel()
	var declared, views string
	for i, c := range inSQL {
		declared += fmt.Sprintf(", c%d %s", i, c.typ)
		views += fmt.Sprintf("CREATE MATERIALIZED VIEW v%d AS SELECT c%[1]d AS k, min(n) AS n FROM t GROUP BY 1;\n", i)
	}
	roundTrip(t, inSQL, e2e.SQLJob(t, `SET timezone = 'Asia/Kolkata';
SET ledger.changes = 'keep';
CREATE TYPE mood AS ENUM ('sad', 'glad');
CREATE TABLE t (n int`+declared+`) WITH (connector = 'file', paths = 't.jsonl', format = 'json');
`+views))
}

// A table stores some types in another form than a view does.
func TestEveryPrintedPrimaryKeyFindsItsRow(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, "SET timezone = 'Asia/Kolkata';\nCREATE TYPE mood AS ENUM ('sad', 'glad');\n")
	columns := slices.DeleteFunc(slices.Clone(inSQL), func(c column) bool {
		return c.typ == "interval" || c.typ == "jsonb" || strings.HasSuffix(c.typ, "[]") // no primary key can have these
	})
	for i, c := range columns {
		j.Add(fmt.Sprintf(`CREATE TABLE t%d (k %s PRIMARY KEY, n int)
  WITH (connector = 'file', paths = 't%[1]d.jsonl', format = 'json');`, i, c.typ))
		var lines []string
		for n, v := range c.values {
			lines = append(lines, fmt.Sprintf(`{"k": %s, "n": %d}`, v, n))
		}
		j.Put(fmt.Sprintf("t%d.jsonl", i), e2e.Lines(lines...))
	}
	j.Run(0)
	j.Start()
	j.Await("ready", func(st *server.Status) bool { return st.Ready })
	for i, c := range columns {
		table := fmt.Sprint("t", i)
		for n, texts := range printedKeys(t, j, table, len(c.values)) {
			for _, text := range texts {
				checkQuery(t, j, c, table, text, n)
			}
		}
	}
}

func TestEveryPrintedKeyOfYAMLFindsItsRow(t *testing.T) {
	t.Parallel()
	var declared, streams string
	for i, c := range inYAML {
		declared += fmt.Sprintf(", c%d: %s", i, c.typ)
		streams += fmt.Sprintf("  v%d: {from: t, steps: [{set: {k: c%[1]d}}, {group_by: k}, {aggregate: {n: min(n)}}]}\n", i)
	}
	roundTrip(t, inYAML, e2e.NewJob(t, nil, `pipeline: keys
ledger: {changes: keep}
sources:
  t: {file: {paths: [t.jsonl]}, decode: json, types: {n: int`+declared+`}}
streams:
`+streams))
}

// roundTrip checks a job in which view vI has a row for each value of column I, with the number of its first record.
func roundTrip(t *testing.T, columns []column, j *e2e.Job) {
	input, count := records(columns)
	j.Put("t.jsonl", input)
	j.Run(0)
	states, err := datadir.States(t.Context(), j.Store())
	if err != nil {
		t.Fatal(err)
	}
	j.Start()
	j.AwaitNext(int64(count))
	for i, c := range columns {
		view := fmt.Sprint("v", i)
		schema := states[slices.IndexFunc(states, func(s state.Schema) bool { return s.Name == view })]
		for n, texts := range printedKeys(t, j, view, len(c.values)+1) {
			// An empty argument is never a null.
			texts = slices.DeleteFunc(texts, func(text string) bool { return text == "" })
			for _, text := range texts {
				checkQuery(t, j, c, view, text, n)
			}
			if isNull := n == len(c.values); n > 0 && (!isNull || i > 0) {
				continue // explain copies the store, so it gets one value of each type and one null
			}
			// The key includes n if equal values of the type can have different texts.
			key := []string{texts[0], strconv.Itoa(n)}[:len(schema.Key)]
			var x struct{ Key, Current []any }
			decode(t, output(t, j, append([]string{"explain", "--format", "json", "--", view}, key...)...), &x)
			if row := slices.Concat(x.Key, x.Current); x.Current == nil || row[1] != float64(n) {
				t.Errorf("%s: explain %q finds %v, want row %d", c.typ, key, x, n)
			}
		}
	}
}

func checkQuery(t *testing.T, j *e2e.Job, c column, name, text string, n int) {
	t.Helper()
	var rows []struct{ N int }
	decode(t, query(t, j, "json", name, text), &rows)
	if len(rows) != 1 || rows[0].N != n {
		t.Errorf("%s: query %q finds the rows %v, want only %d", c.typ, text, rows, n)
	}
}

// printedKeys returns the distinct texts that the formats of query print for each key of a view, by the row's n. The
// first is that of the table.
func printedKeys(t *testing.T, j *e2e.Job, view string, want int) map[int][]string {
	all := map[int][]string{}
	add := func(key, number string) {
		n, err := strconv.Atoi(number)
		if err != nil {
			t.Fatal(err)
		}
		if !slices.Contains(all[n], key) {
			all[n] = append(all[n], key)
		}
	}
	for _, line := range strings.Split(strings.TrimSpace(query(t, j, "table", view)), "\n")[1:] {
		end := strings.LastIndexByte(line, ' ')
		add(strings.TrimSpace(line[:end]), line[end+1:])
	}
	lines, err := csv.NewReader(strings.NewReader(query(t, j, "csv", view))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines[1:] {
		add(line[0], line[1])
	}
	var rows []struct{ K, N json.RawMessage }
	decode(t, query(t, j, "json", view), &rows)
	for _, row := range rows {
		add(string(row.K), string(row.N))
	}
	if len(all) != want {
		t.Fatalf("%s has the keys %v, want %d rows", view, all, want)
	}
	return all
}

// query runs that command on a running job. It does not pass the pipeline's file, which would take most of the time.
func query(t *testing.T, j *e2e.Job, format string, args ...string) string {
	t.Helper()
	var out, errs e2e.LockedBuffer
	args = append([]string{"query", "--data", j.Store(), "--format", format, "--"}, args...)
	if code := daemon.Execute(t.Context(), args, &out, &errs); code != 0 {
		t.Fatalf("%q: exit %d\n%s", args, code, errs.String())
	}
	return out.String()
}

func output(t *testing.T, j *e2e.Job, args ...string) string {
	t.Helper()
	code, out, errs := j.Command(args...)
	if code != 0 {
		t.Fatalf("%q: exit %d\n%s", args, code, errs)
	}
	return out
}

func decode(t *testing.T, text string, to any) {
	t.Helper()
	if err := json.Unmarshal([]byte(text), to); err != nil {
		t.Fatalf("%v in %s", err, text)
	}
}

func TestAmbiguousTextsAndTheLedger(t *testing.T) {
	t.Parallel()
	j := e2e.SQLJob(t, `SET timezone = 'Asia/Tokyo';
CREATE TABLE t (name text, at timestamptz, price numeric(12,2))
  WITH (connector = 'file', paths = 't.jsonl', format = 'json');
CREATE MATERIALIZED VIEW names AS SELECT name, count(*) AS n FROM t GROUP BY 1;
CREATE MATERIALIZED VIEW prices AS SELECT price, count(*) AS n FROM t GROUP BY 1;
CREATE MATERIALIZED VIEW days AS SELECT date_trunc('day', at) AS day, count(*) AS n FROM t GROUP BY 1;`)
	j.Put("t.jsonl", e2e.Lines(`{"name": "null", "at": "2026-01-05T20:00:00Z", "price": 5}`, `{}`, `{}`))
	j.Run(0)
	prints := func(want string, args ...string) {
		t.Helper()
		got := output(t, j, append([]string{"query", "--format", "csv"}, args...)...)
		if _, rows, _ := strings.Cut(got, "\n"); rows != want {
			t.Errorf("%q prints %q, want %q", args, rows, want)
		}
	}

	prints("2026-01-05T15:00:00Z,1\n", "days", "2026-01-06")
	prints("", "prices", "5.004") // it is not rounded to the column's scale
	prints("null,1\n", "names", "null")
	prints("null,1\n", "names", `"null"`)
	prints(",2\n", "names", "NULL")
	j.Tells(j.Succeeds("explain", "names", "NULL"), "n=2")
	j.Tells(j.Succeeds("explain", "names", "null"), "n=1")

	for _, partition := range []string{"t.jsonl-0", "t/t.jsonl-0"} {
		j.Tells(j.Succeeds("ledger", "--offset", partition+":1", "--format", "json"), `"t.jsonl"`)
	}

	j.Must(0, "state", "delete", "--yes", "names", "null")
	prints(",2\n", "names") // a deletion takes the text literally
}
