package values

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
)

// relay returns a pipeline that reads the topic "rows" into the table t, and writes a query to "stock".
func (s stock) relay(columns, readOptions, writeOptions, query string) string {
	return s.broker.withRegistry(s.broker.registry.URL) + fmt.Sprintf(`
		CREATE TABLE t (%s) WITH (connector = 'kafka', topics = 'rows', %s);
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'stock', %s) AS %s`,
		columns, readOptions, writeOptions, query)
}

// expectFirstValue checks the value of the first record in "stock".
func (s stock) expectFirstValue(t *testing.T, want string) {
	t.Helper()
	fetches := s.broker.client(kgo.ConsumeTopics("stock")).PollRecords(t.Context(), 1)
	check(t, fetches.Err())
	if got := fetches.Records()[0].Value; got == nil || string(got) != want {
		t.Errorf("the sink wrote %q, want %q", got, want)
	}
}

func TestValuesFromJava(t *testing.T) {
	t.Parallel()
	for typ, c := range map[string]struct{ record, shown string }{
		"bigint": {long1234, "1234"}, "integer": {int1234, "1234"}, "real": {"\x3d\xcc\xcc\xcd", "0.1"},
		"uuid": {someUUID, someUUID}, "bytea": {"\x00\xff", `\x00ff`},
	} {
		t.Run(typ, func(t *testing.T) {
			t.Parallel()
			s := newStock(t, "")
			file := s.relay("_key text PRIMARY KEY, value "+typ, "format = 'kafka'", "format = 'kafka'", "TABLE t")
			s.broker.send(kgo.KeyStringRecord("tea", c.record))
			s.run(0, file)
			s.selects("SELECT value::text FROM t", c.shown)
			s.expectFirstValue(t, c.record)
			s.broker.send(tombstone("tea"))
			s.run(0, file)
			s.expectKeys()
			s.exits(0, "replay", "--verify")
		})
	}
}

func TestCSVInTopics(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	file := s.relay("units int PRIMARY KEY, item text, note text, absent text, price numeric(6,2), _offset bigint",
		"format = 'csv'", "format = 'csv', separator = '|'", "SELECT price, item, absent, note, units FROM t")
	s.broker.send(kgo.KeyStringRecord("-5", `"-5","a,|""b""","",,1.25`+"\r\n"))
	s.run(0, file)
	s.expectFirstValue(t, `1.25|"a,|""b"""||""|-5`)
	s.exits(0, "replay", "--verify")
	s.broker.send(kgo.KeyStringRecord("6", "6,tea"))
	expectText(t, s.run(exitStopped, file), "the record has 2 cells, and the source has 5 columns")
}

func TestBytesAndTimesOfKSQL(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.broker.send(kgo.KeyStringRecord("k", `AP8=,\x00ff,"",,1700000000000`))
	s.run(0, s.relay("a bytea, hex bytea, empty bytea, absent bytea, at timestamptz",
		`format = 'csv', "types.at" = 'timestamp_ms'`, "format = 'csv'", "SELECT *, length(a) AS n FROM t"))
	s.expectFirstValue(t, `AP8=,AP8=,"",,2023-11-14T22:13:20Z,2`)
}

func TestFormatsOfKSQLInYAML(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ source, sink, in, out string }{
		{"decode: csv, types: {name: string, value: int}", "encode: kafka", "tea,1234", long1234},
		{"decode: {csv: {columns: [b, a], separator: tab}}", "encode: csv, fields: [a, b]", "x,y\tz", `z,"x,y"`},
		{"decode: csv, types: {value: bytes}", "encode: bytes", "AP8=", "\x00\xff"},
		{"decode: {kafka: {serializer: integer}}", "encode: csv", int1234, "1234"},
	} {
		s := newStock(t, "")
		s.write("p.yaml", fmt.Sprintf(`pipeline: p
connections: {kafka: {brokers: [%q]}}
sources:
  input: {kafka: {topics: [rows]}, %s}
sinks:
  copy: {from: input, kafka: {topic: stock}, %s}
`, s.broker.addr, c.source, c.sink))
		s.broker.send(kgo.KeyStringRecord("k", c.in))
		s.succeeds("run", s.path("p.yaml"), "--data", s.path("data"), "--until", "caught-up", "--listen", "off")
		s.expectFirstValue(t, c.out)
	}
}

func TestMistakesInValuesFromJava(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	const java, json = "format = 'kafka'", "format = 'json'"
	for _, c := range []struct{ columns, reads, writes, want string }{
		{"n bigint", java, json, "is one value, and has no field n"},
		{"value date", java, json, "no serializer for column value, which has the type date"},
		{"value numeric", json, java, "no serializer for the value, which is a decimal"},
		{"a int, b int", json, java, "writes one field, and there are 2"},
		{"a int", "format = 'csv', separator = '||'", json, `separator is "||", expected one ASCII character`},
	} {
		expectText(t, s.run(exitInvalid, s.relay(c.columns, c.reads, c.writes, "TABLE t")), c.want)
	}
}

func TestAKeyOfBytesFromJava(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.broker.send(kgo.KeyStringRecord("\x00\xff", `{"n":1}`), kgo.KeyStringRecord("a", `{"n":2}`), tombstone("a"))
	s.run(0, s.forward("_key bytea PRIMARY KEY, n int", readsJava, "", "TABLE t"))
	s.selects("SELECT encode(_key, 'hex'), n FROM t", "00ff,1")
}

func TestAvroBytesAfterASchemaID(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"bytes"`)
	record := string(schema.AppendID(nil, s.broker.registry.Add("stock-value", "AVRO", `"bytes"`))) + "\x04ab"
	s.broker.send(kgo.KeyStringRecord("k", record))
	s.run(0, s.relay("value bytea", "format = 'avro'", "format = 'avro', schema = 'key.schema', registry = 'shared'",
		`SELECT value FROM t WHERE value = '\x046162'`))
	s.expectFirstValue(t, record)
}

func TestTheScaleOfADerivedDecimalStays(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	file := func(total string) string {
		return s.relay("item text NOT NULL, net numeric(8,2)", "format = 'json'", "format = 'avro'",
			"SELECT item, "+total+" AS total FROM t GROUP BY item")
	}
	s.broker.send(kgo.KeyStringRecord("k", `{"item":"a","net":1}`))
	s.run(0, file("coalesce(sum(net), 0)"))
	s.expectFirstValue(t, firstID+"\x02\x02a\x02\x02\x64") // 100 hundredths

	s.write("p.sql", file("sum(net) * 1.19"))
	expectText(t, s.exits(exitInvalid, "migrate", "--rebuild", "copy"), "cast the column to numeric(38,2)")
	s.write("p.sql", file("(sum(net) * 1.19)::numeric(38,2)"))
	s.exits(0, "migrate", "--rebuild", "copy")
}

func TestEachRoutedTopicGetsItsSubject(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.write("1.jsonl", `{"topic":"rows"}`+"\n"+`{"topic":"rows"}`+"\n")
	s.run(0, s.broker.withRegistry(s.broker.registry.URL)+`
		CREATE TABLE t (topic text) WITH (connector = 'file', paths = '1.jsonl', format = 'json');
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'stock', topic_by = 'topic', format = 'avro') AS TABLE t`)
	if n := s.broker.registry.Asked("POST /subjects/rows-value/versions"); n != 1 {
		t.Errorf("the schema was registered %d times for the routed topic", n)
	}
}
