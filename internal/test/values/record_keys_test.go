package values

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
)

// connection returns the statement that makes a pipeline use the broker.
func (b broker) connection() string { return "SET connections.kafka.brokers = '" + b.addr + "';" }

func (b broker) send(records ...*kgo.Record) {
	client := b.client(kgo.DefaultProduceTopic("rows"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	check(b.t, client.ProduceSync(b.t.Context(), records...).FirstErr())
}

func tombstone(key string) *kgo.Record { return &kgo.Record{Key: []byte(key)} }

// selects checks the rows of a query, as CSV.
func (p project) selects(query string, want ...string) {
	p.t.Helper()
	_, got, _ := strings.Cut(p.exits(0, "query", "--sql", query, "--format", "csv"), "\n")
	if strings.TrimSuffix(got, "\n") != strings.Join(want, "\n") {
		p.t.Errorf("%s gives\n%swant %q", query, got, want)
	}
}

var keyTypes = []struct {
	name, sql string
	values    []string
}{
	{"flag", "boolean", []string{"true", "false"}},
	{"big", "bigint", []string{"0", "-9223372036854775808", "9007199254740993"}},
	{"wide", "double precision", []string{"0", "0.1", "NaN", "Infinity"}},
	{"money", "numeric(20,2)", []string{"0", "999999999999999999.99", "12.50"}},
	{"words", "text", []string{"a", "", " padded ", `"a"`, `{"a": 1}`, "null", "😀"}},
	{"code", "char(3)", []string{"abc", "a"}},
	{"raw", "bytea", []string{`\x01`, `\x00ff`, `\x`}},
	{"token", "uuid", []string{"00000000-0000-0000-0000-000000000000", "A0EEBC99-9C0B-4EF8-BB6D-6BB9BD380A11"}},
	{"due", "date", []string{"2024-02-29", "9999-12-31", "infinity"}},
	{"instant", "timestamptz", []string{"1970-01-01 00:00Z", "2024-03-31 02:30:00.5+05:45"}},
	{"clock", "time", []string{"00:00", "04:05:06.07"}},
}

// For each type, a sink writes all values as keys, alone and with a second column, and then deletes all but the first.
func TestATableFollowsTheUpsertsOfASink(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	writer, reader := newProject(t), newProject(t)
	writes := b.connection() + `CREATE TABLE input (kind text, n int, v text, PRIMARY KEY (kind, n))
		WITH (connector = 'file', paths = '*.jsonl', format = 'json');`
	reads := b.connection()
	var inserts, deletes string
	var topics, counts []string
	for _, k := range keyTypes {
		for n, v := range k.values {
			text, err := json.Marshal(v)
			check(t, err)
			inserts += fmt.Sprintf(`{"kind":%q,"n":%d,"v":%s}`+"\n", k.name, n, text)
			if n > 0 {
				deletes += fmt.Sprintf(`{"kind":%q,"n":%d}`+"\n", k.name, n)
			}
		}
		for i, key := range []string{"k", "k, n"} {
			topic := fmt.Sprint(k.name, i)
			topics = append(topics, topic)
			writes += fmt.Sprintf(`CREATE TABLE %s WITH (connector = 'kafka', topic = '%[1]s', format = 'json', key = '%s') AS
				SELECT v::%s AS k, min(n) AS n FROM input WHERE kind = '%s' AND v IS NOT NULL GROUP BY 1;`, topic, key, k.sql, k.name)
			reads += fmt.Sprintf(`CREATE TABLE %s (k %s, n int, PRIMARY KEY (%s))
				WITH (connector = 'kafka', topics = '%[1]s', format = 'json');`, topic, k.sql, key)
			counts = append(counts, fmt.Sprintf("SELECT count(*) AS kept, max(n) AS last FROM %s", topic))
		}
	}
	_, err := kadm.NewClient(b.client()).CreateTopics(t.Context(), 1, 1, nil, topics...)
	check(t, err)
	all := " FROM (" + strings.Join(counts, " UNION ALL ") + ") c"

	writer.write("1.jsonl", inserts)
	writer.run(0, writes)
	reader.run(0, reads)
	reader.selects("SELECT sum(kept)"+all, fmt.Sprint(2*strings.Count(inserts, "\n")))

	writer.write("2.jsonl", deletes)
	writer.run(0, writes)
	reader.run(0, reads)
	reader.selects("SELECT DISTINCT kept, last"+all, "1,0")
	reader.exits(0, "replay", "--verify")
}

func TestKeysOfTombstones(t *testing.T) {
	t.Parallel()
	const inAvro = `"decode_key.avro.registry.url" = 'REGISTRY',`
	const avroRecord = `{"type":"record","name":"k","fields":[{"name":"item","type":"string"}]}`
	for name, c := range map[string]struct{ options, avro, key, failure, warning string }{
		"text":            {key: "tea"},
		"an object":       {key: `{"item": "tea"}`},
		"a JSON string":   {options: "decode_key = 'json',", key: `"tea"`},
		"a JSON object":   {options: "decode_key = 'json',", key: `{"item": "tea"}`},
		"an Avro string":  {options: inAvro, avro: `"string"`, key: "\x06tea"},
		"an Avro record":  {options: inAvro, avro: avroRecord, key: "\x06tea"},
		"undeclared Avro": {avro: `"string"`, key: "\x06tea", failure: "begins with a schema ID"},
		"other members":   {options: "decode_key = 'json',", key: `{"id": 1}`, failure: "lacks the column item"},
		"not UTF-8":       {key: "\xff", failure: "is not UTF-8"},
		"another key":     {key: "north", warning: "differs from the primary key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b, p := newBroker(t), newProject(t)
			if c.avro != "" {
				c.key = string(schema.AppendID(nil, b.registry.Add("rows-key", "AVRO", c.avro))) + c.key
			}
			b.send(kgo.KeyStringRecord(c.key, `{"item":"tea"}`), kgo.StringRecord(`{"item":"jam"}`), tombstone(c.key))
			file := b.connection() + "CREATE TABLE stock (item text PRIMARY KEY) WITH (" +
				strings.ReplaceAll(c.options, "REGISTRY", b.registry.URL) + " connector = 'kafka', topics = 'rows', format = 'json')"
			switch {
			case c.failure != "":
				expectText(t, p.run(exitStopped, file), c.failure)
			case c.warning != "":
				expectText(t, p.run(0, file), c.warning)
			default:
				if log := p.run(0, file); strings.Contains(log, "tombstones") {
					t.Error(log)
				}
				p.selects("TABLE stock", "jam")
			}
		})
	}
}

func TestKeysAndHeadersHaveTheirDeclaredTypes(t *testing.T) {
	t.Parallel()
	b, p := newBroker(t), newProject(t)
	jam := kgo.KeyStringRecord("jam", "{}")
	jam.Headers = []kgo.RecordHeader{{Key: "shop", Value: []byte("nörth")}, {Key: "try", Value: []byte("3")}}
	b.send(kgo.KeyStringRecord("tea", "{}"), kgo.KeyStringRecord("oil", "{}"), jam, tombstone("tea"))
	file := b.connection() + `CREATE TABLE stock (_key text PRIMARY KEY, "_headers.shop" varchar(5), "_headers.try" int)
		WITH (connector = 'kafka', topics = 'rows', format = 'json')`
	p.run(0, file)
	p.selects(`SELECT upper(_key), "_headers.shop", "_headers.try" + 1 FROM stock ORDER BY 1`, "JAM,nörth,4", "OIL,,")

	b.send(kgo.KeyStringRecord("\xff", "{}"))
	expectText(t, p.run(exitStopped, file), "declare the column as bytea")
}
