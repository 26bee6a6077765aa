package values

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/daemon"
)

// inEachFormat runs a test for each format. Its source has the records {sepalLength: "1.5"} and {sepalLength: second}.
func inEachFormat(t *testing.T, second string, test func(t *testing.T, p project, source string)) {
	const avro = `{"type":"record","name":"R","fields":[{"name":"sepalLength","type":"string"}]}`
	file := func(format, content string) func(project) string {
		return func(p project) string {
			p.write("in", strings.ReplaceAll(content, "SECOND", second))
			return "connector = 'file', paths = 'in', format = '" + format + "'"
		}
	}
	topic := func(format, schema string, encode func(text string) []byte) func(project) string {
		return func(p project) string {
			b := newBroker(p.t)
			p.write("schema.proto", schema)
			records := []*kgo.Record{{Value: encode("1.5")}, {Value: encode(second)}}
			check(p.t, b.client(kgo.DefaultProduceTopic("rows")).ProduceSync(p.t.Context(), records...).FirstErr())
			return "connector = 'kafka', topics = 'rows', brokers = '" + b.addr + "', schema = 'schema.proto', format = '" + format + "'"
		}
	}
	for format, source := range map[string]func(project) string{
		"json": file("json", `{"other":1}`+"\n"+`{"sepalLength":"1.5"}`+"\n"+`{"sepalLength":"SECOND"}`+"\n"),
		"debezium": file("debezium",
			`{"op":"c","after":{"sepalLength":"1.5"}}`+"\n"+`{"op":"c","after":{"sepalLength":"SECOND"}}`+"\n"),
		"avro": topic("avro", avro, func(text string) []byte { return append([]byte{byte(2 * len(text))}, text...) }),
		"protobuf": topic("protobuf", `syntax = "proto3"; message R { string sepalLength = 1; }`,
			func(text string) []byte { return append([]byte{0x0a, byte(len(text))}, text...) }),
		"parquet": func(p project) string {
			writer := newProject(p.t)
			writer.write("in.csv", "sepalLength\n1.5\n"+second+"\n")
			writer.run(0, `CREATE TABLE t ("sepalLength" text) WITH (connector = 'file', paths = 'in.csv', format = 'csv');
				CREATE TABLE s WITH (connector = 'file', format = 'parquet', dir = 'out') AS TABLE t`)
			return "connector = 'file', format = 'parquet', paths = '" + writer.path("out/*.parquet") + "'"
		},
	} {
		t.Run(format, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			test(t, p, source(p))
		})
	}
}

func summing(column, source, expression string) string {
	return "CREATE TABLE t (" + column + ") WITH (" + source + "); CREATE MATERIALIZED VIEW v AS SELECT sum(" + expression + ") FROM t"
}

// expectSum runs a pipeline of summing in an empty store.
func (p project) expectSum(pipeline, want string) {
	p.t.Helper()
	check(p.t, os.RemoveAll(p.path("data")))
	p.run(0, pipeline)
	expectText(p.t, p.exits(0, "query", "v", "--format", "csv"), "sum\n"+want+"\n")
}

const quoteIt = "Write the double quotes too"

func TestAColumnReadsItsFieldInAnyCase(t *testing.T) {
	inEachFormat(t, "2.5", func(t *testing.T, p project, source string) {
		pipeline := summing("sepalLength text", source, "sepalLength::numeric")
		if printed := p.run(0, pipeline); strings.Contains(printed, "sepallength") {
			t.Errorf("the run warns of the column:\n%s", printed)
		}
		expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n4\n")
	})
}

func TestAnOptionNamesItsColumnInAnyCase(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in", `{"seenAt":1772442000}`+"\n")
	const source = "connector = 'file', paths = 'in', format = 'json', "
	p.expectSum(summing(`"seenAt" date`, source+`types.seenAt = 'timestamp_s'`, `extract(year FROM "seenAt")`), "2026")
	p.expectSum(summing(`seenAt date`, source+`"types.seenAt" = 'timestamp_s'`, `extract(year FROM seenAt)`), "2026")
}

// ownGroup returns the option that keeps a second run on a topic from finding the offsets of the first.
func ownGroup(source string) string {
	if strings.Contains(source, "'kafka'") {
		return `, "group" = 'second'`
	}
	return ""
}

func TestAnUnquotedNameInAStatementIsToldToQuote(t *testing.T) {
	t.Parallel()
	p := newProject(t)
	p.write("in.csv", "sepalLength\n1\n")
	const table = `CREATE TABLE "Iris" ("sepalLength" int, "geo.city" text, "seenAt" timestamptz)
		WITH (connector = 'file', paths = 'in.jsonl', format = 'json'`
	for statements, want := range map[string]string{
		table + `); CREATE VIEW v AS SELECT sepalLength FROM "Iris"`:    `"sepalLength"? ` + quoteIt,
		table + `); CREATE VIEW v AS SELECT i.sepalLenth FROM "Iris" i`: `"sepalLength"? ` + quoteIt,
		table + `); CREATE VIEW v AS SELECT 1 FROM Iris`:                `"Iris"? ` + quoteIt,
		table + `); CREATE VIEW v AS SELECT geo.city FROM "Iris"`:       `write "geo.city", with the double quotes`,
		table + `); ALTER TABLE "Iris" ADD PRIMARY KEY (sepalLength)`:   `"sepalLength"? ` + quoteIt,
		table + `, event_time = 'seenat')`:                              "did you mean seenAt?",

		"CREATE TABLE t (sepalLenth int) WITH (connector = 'file', paths = 'in.csv', format = 'csv')": `"sepalLength"? ` + quoteIt,
	} {
		p.write("p.sql", statements)
		var out strings.Builder
		daemon.Execute(t.Context(), []string{"validate", p.path("p.sql")}, &out, &out)
		expectText(t, out.String(), want)
	}
}

// The tests follow the remedies.
func TestASpellingOfNullInAFormatWithNulls(t *testing.T) {
	inEachFormat(t, "n/a", func(t *testing.T, p project, source string) {
		printed := p.run(exitStopped, summing(`"sepalLength" numeric`, source, `"sepalLength"`))
		expectText(t, printed, "null_values is only for CSV", "declare the column as text")
		expression := regexp.MustCompile(`nullif\("\S+ \S+::\w+`).FindString(printed)
		p.expectSum(summing(`"sepalLength" text`, source+ownGroup(source), expression), "1.5")
	})
}

func TestASpellingOfNullInCSV(t *testing.T) {
	for name, c := range map[string]struct{ column, rows, options, expression string }{
		"a number":          {"x numeric", "1,1\n2, n/a\n", "", "x"},
		"a second spelling": {"x integer", "1,1\n2,NA\n3,\\N\n", ", null_values = 'NA'", "x"},
		"a date":            {"x date", "1,2026-01-01\n2,NULL\n", "", "extract(day FROM x)"},
		"a uuid in a table": {"id int PRIMARY KEY, x uuid", "1,a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11\n2,-\n", "", "(x IS NULL)::int"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t)
			p.write("in.csv", "id,x\n"+c.rows)
			const source = "connector = 'file', paths = 'in.csv', format = 'csv'"
			printed := p.run(exitStopped, summing(c.column, source+c.options, c.expression))
			found := regexp.MustCompile(`null_values = '[^']*'(, null_values = '[^']*')*`).FindAllString(printed, -1)
			if found == nil {
				t.Fatalf("the run prints\n%s", printed)
			}
			p.run(0, summing(c.column, source+", "+found[len(found)-1], c.expression))
			expectText(t, p.exits(0, "query", "v", "--format", "csv"), "sum\n1\n")
		})
	}
}
