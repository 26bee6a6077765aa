package values

import (
	"encoding/base64"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/daemon"
)

// succeeds runs any command, and returns what it has printed.
func (p project) succeeds(args ...string) string {
	p.t.Helper()
	var out, errs strings.Builder
	if status := daemon.Execute(p.t.Context(), args, &out, &errs); status != 0 {
		p.t.Fatalf("%s exits with %d:\n%s", args, status, &errs)
	}
	return out.String() + errs.String()
}

// initAndRun writes a file with init, runs it unchanged, and returns its text.
func (p project) initAndRun(file string, input ...string) string {
	p.t.Helper()
	p.succeeds(append([]string{"init", "-o", p.path(file), "--name", strings.ReplaceAll(file, ".", "_")}, input...)...)
	p.succeeds("run", p.path(file), "--until", "caught-up", "--listen", "off", "--log-level", "error")
	p.succeeds("query", p.path(file), "totals")
	return p.read(file)
}

func (p project) expectRows(file, table, want string) {
	p.t.Helper()
	if got := p.succeeds("query", p.path(file), table, "--format", "csv"); !strings.HasPrefix(got, want) {
		p.t.Errorf("%s has\n%s\nwant\n%s\nwith\n%s", table, got, want, p.read(file))
	}
}

// recordedInput returns the arguments of init for the recorded events of a table: a file of JSON, or a topic of Avro.
func recordedInput(p project, connector, format, table string) []string {
	t := p.t
	lines := recorded(t, "testdata", connector, format, table)
	if format != "avro" {
		p.write("events.jsonl", strings.Join(lines, "\n")+"\n")
		return []string{p.path("events.jsonl")}
	}
	b := newBroker(t)
	client := b.client(kgo.DefaultProduceTopic("rows"))
	keyID := b.registry.Add("rows-key", "AVRO", `{"type":"record","name":"Key","fields":[{"name":"id","type":"int"}]}`)
	for i, line := range lines {
		text, event, _ := strings.Cut(line, "\t")
		value, err := base64.StdEncoding.AppendDecode(schema.AppendID(nil, b.registry.Add("rows-value", "AVRO", text)), []byte(event))
		check(t, err)
		// The recording has no keys. Only their schema counts here, because no event is a delete.
		key := append(schema.AppendID(nil, keyID), byte(2*i))
		check(t, client.ProduceSync(t.Context(), &kgo.Record{Key: key, Value: value}).FirstErr())
	}
	return []string{"--topic", "rows", "--brokers", b.addr, "--registry", b.registry.URL}
}

func TestInitFollowsATableWhoseColumnsChange(t *testing.T) {
	for _, format := range []string{"plain", "schemas", "avro"} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			input := recordedInput(p, "default", format, "orders")
			text := p.initAndRun("p.sql", input...)
			expectText(t, text, "CREATE TABLE orders (", "PRIMARY KEY (id)", "format = 'debezium'")
			if strings.Contains(text, "Check the key") == (format == "avro") {
				t.Errorf("the file is wrong about where its key comes from:\n%s", text)
			}
			p.initAndRun("p.yaml", input...)
			p.expectRows("p.sql", "orders", "id,amount,note,net_amount\n1,,a,11\n2,,,6\n")
			p.expectRows("p.yaml", "orders", "id,amount,net_amount,note\n1,,11,a\n2,,6,\n")
		})
	}
}

func TestInitTakesTheKeyOfTheRecords(t *testing.T) {
	t.Parallel()
	p, b := newProject(t), newBroker(t)
	client := b.client(kgo.DefaultProduceTopic("rows"))
	for _, r := range []struct {
		line  int
		value string
	}{
		{1, `{"op":"c","after":{"id":7,"Line":1,"price":"1.50"}}`},
		{2, `{"op":"c","after":{"id":7,"Line":2,"price":"20.00"}}`},
		{1, `{"op":"d","before":{"id":7,"Line":1}}`},
		{1, ""},
	} {
		record := &kgo.Record{Key: fmt.Appendf(nil, `{"schema":null,"payload":{"id":7,"Line":%d}}`, r.line)}
		if r.value != "" {
			record.Value = []byte(r.value)
		}
		check(t, client.ProduceSync(t.Context(), record).FirstErr())
	}
	expectText(t, p.initAndRun("p.sql", "--topic", "rows", "--brokers", b.addr), `PRIMARY KEY (id, "Line")`, "price numeric")
	p.expectRows("p.sql", "rows", "id,Line,price\n7,2,20\n")
}

func TestInitOfEventsInAFile(t *testing.T) {
	const mongo = `"source":{"connector":"mongodb","db":"shop","collection":"items"}`
	for name, c := range map[string]struct{ events, says, rows string }{
		"a delete shows the key": {
			`{"op":"c","after":{"n":1,"sku":"a"}} {"op":"c","after":{"n":2,"sku":"b"}} {"op":"d","before":{"n":0,"sku":"a"}}`,
			"PRIMARY KEY (sku)", "sku,n\nb,2\n",
		},
		"the first column repeats": {
			`{"op":"r","after":{"a":1,"b":1,"n":1}} {"op":"r","after":{"a":1,"b":2,"n":1}} {"op":"u","after":{"a":1,"b":2,"n":5}}`,
			"PRIMARY KEY (a, b)", "a,b,n\n1,1,1\n1,2,5\n",
		},
		"whole old rows": {
			`{"op":"c","after":{"n":1}} {"op":"c","after":{"n":1}} {"op":"u","before":{"n":1},"after":{"n":2}}`,
			"No key is known", "",
		},
		"no key and no old rows": {`{"op":"c","after":{"n":null}} {"op":"u","after":{"n":2}}`, "_op text", ""},
		"a date and a version": {
			`{"op":"c","after":{"id":1,"due_date":20458,"v":"1.1"}} {"op":"c","after":{"id":2,"due_date":null,"v":"1.10"}}`,
			"due_date date", "id,due_date,v\n1,2026-01-05T00:00:00Z,1.1\n2,,1.10\n",
		},
		"an array":    {`[{"op":"c","after":{"id":1}},{"op":"c","after":{"id":2}}]`, "layout = 'array'", "id\n1\n2\n"},
		"blank lines": {`{"op":"c","after":{"id":1}}` + "\n\n", "PRIMARY KEY (id)", "id\n1\n"},
		"indented":    {"{\n  \"op\": \"c\",\n  \"after\": {\"id\": 1}\n}", "layout = 'values'", "id\n1\n"},
		"flattened": {
			`{"id":1,"n":1,"__deleted":"false"} {"id":2,"n":2,"__deleted":"false"} {"id":1,"n":null,"__deleted":"true"}`,
			"flattened = 'true'", "id,n\n2,2\n",
		},
		"MongoDB": {
			`{"op":"c","after":"{\"_id\":{\"$oid\":\"65a1\"},\"n\":{\"$numberLong\":\"7\"},\"at\":{\"$date\":1000}}",` + mongo + "}",
			"PRIMARY KEY (_id)", "_id,n,at\n65a1,7,1970-01-01T00:00:01Z\n",
		},
		"two tables": {
			`{"op":"c","after":{"id":1},"source":{"table":"a"}} {"op":"c","after":{"id":1},"source":{"table":"b"}}`,
			"several tables", "",
		},
		"other records with an op": {`{"op":"add","after":{"id":1}}`, "format = 'json'", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			p.write("items.jsonl", strings.ReplaceAll(c.events, "} {", "}\n{")+"\n")
			expectText(t, p.initAndRun("p.sql", p.path("items.jsonl")), c.says)
			p.initAndRun("p.yaml", p.path("items.jsonl"))
			if c.rows != "" {
				p.expectRows("p.sql", "items", c.rows)
			}
		})
	}
}

func TestInitChoosesTypesThatKeepTheValues(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	const rows = "price,weight,day,us_day,at,fine,long\n" +
		"31.95,1.251,2026-01-05,01/13/2026,2026-01-05T09:00:00Z,2026-01-05T09:00:00.123456789Z,0.12345678901234567891\n" +
		"30.685,2.125,2026-01-06,01/02/2026,2026-01-06T00:00:00Z,2026-01-05T09:00:00Z,1\n"
	p.write("2026 Sales-Q1.csv", rows)
	text := p.initAndRun("p.sql", p.path("2026 Sales-Q1.csv"))
	expectText(t, text, "CREATE TABLE input_2026_sales_q1 (", "price numeric", "weight numeric", " day date", "us_day date",
		"at timestamptz", "fine text", "long numeric")
	p.write("p.sql", text+"CREATE MATERIALIZED VIEW copied AS TABLE input_2026_sales_q1;")
	p.succeeds("run", p.path("p.sql"), "--until", "caught-up", "--listen", "off", "--log-level", "error")
	lines := strings.SplitAfter(strings.NewReplacer("01/13/2026", "2026-01-13", "01/02/2026", "2026-01-02").Replace(rows), "\n")
	p.expectRows("p.sql", "copied", lines[0]+lines[2]+lines[1])
}

func TestInitTakesDatesAndScalesFromParquet(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	file, err := filepath.Abs("testdata/duckdb.parquet")
	check(t, err)
	expectText(t, p.succeeds("init", "--sql", file, "-o", "-"), "CREATE TABLE duckdb (", " due date", " money numeric(20,2)")
}
