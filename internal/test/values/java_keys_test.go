package values

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
)

const (
	long1234 = "\x00\x00\x00\x00\x00\x00\x04\xd2"
	int1234  = "\x00\x00\x04\xd2"
	someUUID = "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"
)

// forward returns a pipeline that reads the topic "rows" into the table t, and writes a query to "stock".
func (s stock) forward(columns, readOptions, writeOptions, query string) string {
	return s.broker.connection() + fmt.Sprintf(`
		CREATE TABLE t (%s) WITH (connector = 'kafka', topics = 'rows', format = 'json'%s);
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'stock'%s) AS %s`,
		columns, readOptions, writeOptions, query)
}

const (
	readsJava  = ", decode_key = 'kafka'"
	writesJava = ", encode_key = 'kafka'"
)

// The keys come from the serializers of kafka-clients 4.4.
func TestATableFollowsAndForwardsKeysFromJava(t *testing.T) {
	t.Parallel()
	for typ, c := range map[string]struct{ kept, keptKey, deleted, deletedKey string }{
		"bigint":     {"1234", long1234, "-1", strings.Repeat("\xff", 8)},
		"integer":    {"1234", int1234, "-2", "\xff\xff\xff\xfe"},
		"smallint":   {"1234", "\x04\xd2", "-32768", "\x80\x00"},
		"float8":     {"0.1", "\x3f\xb9\x99\x99\x99\x99\x99\x9a", `"NaN"`, "\x7f\xf8\x00\x00\x00\x00\x00\x00"},
		"real":       {"0.1", "\x3d\xcc\xcc\xcd", "-2.5", "\xc0\x20\x00\x00"},
		"boolean":    {"true", "\x01", "false", "\x00"},
		"varchar(9)": {`"téa"`, "téa", `""`, ""},
		"bytea":      {`"\\x00ff"`, "\x00\xff", `"\\x"`, ""},
		"uuid": {
			`"` + strings.ToUpper(someUUID) + `"`, someUUID,
			`"a8ab85dc-f7be-d9d5-b5f3-08680190e572"`, "a8ab85dc-f7be-d9d5-b5f3-08680190e572",
		},
	} {
		t.Run(typ, func(t *testing.T) {
			t.Parallel()
			s := newStock(t, "")
			file := s.forward("k "+typ+" PRIMARY KEY", readsJava, writesJava, "TABLE t")
			s.broker.send(kgo.KeyStringRecord(c.keptKey, `{"k":`+c.kept+"}"),
				kgo.KeyStringRecord(c.deletedKey, `{"k":`+c.deleted+"}"))
			s.run(0, file)
			s.expectKeys(c.keptKey, c.deletedKey)
			s.broker.send(tombstone(c.deletedKey))
			s.run(0, file)
			s.expectKeys(c.keptKey)
			s.exits(0, "replay", "--verify")
		})
	}
}

func TestAColumnReadsAKeyFromJava(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ column, typ, options string }{
		{"_key", "integer", readsJava},
		{`"_key.value"`, "integer", readsJava},
		{"_key", "bigint", `, "decode_key.kafka.serializer" = 'integer'`},
	} {
		s := newStock(t, "")
		s.broker.send(kgo.KeyStringRecord(int1234, `{"name":"ann"}`),
			kgo.KeyStringRecord("\x00\x00\x00\x07", `{"name":"bob"}`), tombstone("\x00\x00\x00\x07"))
		s.run(0, s.forward(c.column+" "+c.typ+" PRIMARY KEY, name text", c.options, writesJava,
			"SELECT "+c.column+"::bigint AS id, name FROM t"))
		s.selects("TABLE t", "1234,ann")
		s.expectKeys(long1234)
	}
}

func TestAnUpsertingSinkHasColumnsNamedLikeProperties(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	file := s.forward("_key int PRIMARY KEY, _offset bigint, name text", readsJava, writesJava, "TABLE t")
	s.broker.send(kgo.KeyStringRecord(int1234, `{"name":"ann"}`))
	s.run(0, file)
	s.expectKeys(int1234)
	fetches := s.broker.client(kgo.ConsumeTopics("stock")).PollRecords(t.Context(), 1)
	check(t, fetches.Err())
	expectText(t, string(fetches.Records()[0].Value), `{"_key":1234,"_offset":0,"name":"ann"}`)

	s.broker.send(tombstone(int1234))
	s.run(0, file)
	s.expectKeys()
	s.exits(0, "replay", "--verify")
}

func TestKeysFromJavaInYAML(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ decode, encode, in, out string }{
		{"kafka", "{kafka: {serializer: integer}}", long1234, int1234},
		{"{kafka: {serializer: integer}}", "kafka", int1234, long1234},
		{"kafka, types: {_key.value: string}", "{kafka: {serializer: uuid}}", someUUID, someUUID},
	} {
		s := newStock(t, "")
		s.write("p.yaml", fmt.Sprintf(`pipeline: p
connections: {kafka: {brokers: [%q]}}
sources:
  input: {kafka: {topics: [rows]}, decode: json, decode_key: %s}
states:
  users: {latest: {from: input, key: _key.value, fields: [name]}}
sinks:
  copy: {from: users, changes: upsert, kafka: {topic: stock, key: _key.value}, encode_key: %s}
`, s.broker.addr, c.decode, c.encode))
		run := []string{"run", s.path("p.yaml"), "--data", s.path("data"), "--until", "caught-up", "--listen", "off"}
		s.broker.send(kgo.KeyStringRecord(c.in, `{"name":"ann"}`))
		s.succeeds(run...)
		s.expectKeys(c.out)
		s.broker.send(tombstone(c.in))
		s.succeeds(run...)
		s.expectKeys()
	}
}

func TestMistakesInKeysFromJava(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	const asText = `, key = 'a', "encode_key.kafka.serializer" = 'string'`
	for _, c := range []struct{ columns, reads, writes, want string }{
		{"a int, b int, PRIMARY KEY (a, b)", readsJava, "", "table t has no such column"},
		{"a date PRIMARY KEY", readsJava, "", "no serializer for column a, which has the type date"},
		{"a int, b int, PRIMARY KEY (a, b)", "", writesJava, "this one has fields"},
		{"a numeric PRIMARY KEY", "", writesJava, "no serializer for the key, which is a decimal"},
		{"a int", "", writesJava + ", key = 'a + 1'", `"encode_key.kafka.serializer" = 'long'`},
		{"a int", "", asText, "the serializer string cannot write the key, which is an int"},
	} {
		expectText(t, s.run(exitInvalid, s.forward(c.columns, c.reads, c.writes, "TABLE t")), c.want)
	}

	s.broker.send(kgo.KeyStringRecord(int1234, `{"a":2147483648}`))
	narrow := s.forward("a bigint", "", `, key = 'a', "encode_key.kafka.serializer" = 'integer'`, "TABLE t")
	expectText(t, s.run(exitStopped, narrow), "2147483648 is out of range for Kafka's integer serializer")

	s = newStock(t, "")
	s.broker.send(tombstone(int1234))
	expectText(t, s.run(exitStopped, s.forward("a bigint PRIMARY KEY", readsJava, "", "TABLE t")),
		"its length is 4, and Kafka's long serializer writes 8 bytes")
}

// The tombstones of the wider keys would miss the rows that the topic has.
func TestAWiderKeyFromJavaIsAnotherKey(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.broker.send(kgo.KeyStringRecord(int1234, `{"k":1234}`))
	s.run(0, s.forward("k int PRIMARY KEY", readsJava, writesJava, "SELECT k FROM t"))
	wider := s.forward("k int PRIMARY KEY", readsJava, writesJava, "SELECT k::bigint AS k FROM t")
	expectText(t, s.run(exitStopped, wider), "cannot be deleted")
	s.expectKeys(int1234)
}

const (
	hex1234    = `\x000004d2`
	writesText = ", encode_key = 'text'"
)

func TestForwardingABinaryKey(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ columns, options, query, key string }{
		{"_key bytea, a int", ", key = '_key'", "TABLE t", int1234},
		{"_key bytea, a int", ", key = '_key'", "SELECT _key::text AS _key, a FROM t", hex1234},
		{"_key bytea, a int", ", key = '_key'" + writesText, "TABLE t", hex1234},
		{"_key bytea PRIMARY KEY, a int", "", "TABLE t", int1234},
	} {
		s := newStock(t, "")
		s.broker.send(kgo.KeyStringRecord(int1234, `{"a":1}`))
		s.run(0, s.forward(c.columns, "", c.options, c.query))
		s.expectKeys(c.key)
	}
}

func TestUpgradingASinkWithHexadecimalKeys(t *testing.T) {
	t.Parallel()
	for option, key := range map[string]string{writesText: `\x61`, writesJava: "a"} {
		s := newStock(t, "")
		file := func(option string) string { return s.forward("_key bytea", "", ", key = '_key'"+option, "TABLE t") }
		s.broker.send(kgo.KeyStringRecord(int1234, "{}"))
		s.run(0, file(writesText))
		aged.Store(t, s.path("data/p"), "p", txstate.Semantics9, nil)

		s.broker.send(kgo.KeyStringRecord("a", "{}"))
		expectText(t, s.run(exitStopped, file("")), strings.TrimPrefix(option, ", "))
		s.run(0, file(option))
		s.expectKeys(hex1234, key)
	}
}

// lastHeaders returns the headers of the last of n records in the topic "stock", which must all have one key.
func (s stock) lastHeaders(n int) map[string]string {
	client := s.broker.client(kgo.ConsumeTopics("stock"))
	var records []*kgo.Record
	for len(records) < n {
		fetches := client.PollFetches(s.t.Context())
		check(s.t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	headers := map[string]string{}
	for _, h := range records[n-1].Headers {
		headers[h.Key] = string(h.Value)
	}
	return headers
}

func TestForwardingABinaryHeader(t *testing.T) {
	t.Parallel()
	for _, columns := range []string{"_key bytea, a int", "_key bytea PRIMARY KEY, a int"} {
		s := newStock(t, "")
		file := func(headers string) string {
			return s.forward(columns, "", ", key = 'k', encode_key = 'kafka', "+headers, "SELECT _key AS k, a, NULL::bytea AS absent FROM t")
		}
		s.broker.send(kgo.KeyStringRecord(int1234, `{"a":1}`))
		s.run(0, file("headers.raw = 'string(k)'"))
		if got := s.lastHeaders(1); got["raw"] != hex1234 {
			t.Errorf("%s: the headers are %q, want text", columns, got)
		}
		aged.Store(t, s.path("data/p"), "p", txstate.Semantics9, nil)

		s.broker.send(kgo.KeyStringRecord(int1234, `{"a":2}`))
		s.run(0, file("headers.raw = 'k', headers.absent = 'absent'"))
		if got := s.lastHeaders(2); len(got) != 1 || got["raw"] != int1234 {
			t.Errorf("%s: the headers are %q, want bytes", columns, got)
		}
	}
}
