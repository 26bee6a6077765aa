package values

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/internal/plan"
	"github.com/tridentd/tridentd/internal/test/aged"
	"github.com/tridentd/tridentd/txstate"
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
	{"words", "text", []string{"a", "", " padded ", `"a"`, `{"a": 1}`, `{"k":"a"}`, "null", "😀"}},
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

const otherKey = "differs from the primary key"

func TestKeysOfTombstones(t *testing.T) {
	t.Parallel()
	const inAvro = `"decode_key.avro.registry.url" = 'REGISTRY',`
	const avroRecord = `{"type":"record","name":"k","fields":[{"name":"item","type":"string"}]}`
	for name, c := range map[string]struct{ options, avro, key, failure string }{
		"text":            {key: "tea"},
		"an object":       {key: `{"item": "tea"}`, failure: otherKey},
		"a JSON string":   {options: "decode_key = 'json',", key: `"tea"`},
		"a JSON object":   {options: "decode_key = 'json',", key: `{"item": "tea"}`},
		"an Avro string":  {options: inAvro, avro: `"string"`, key: "\x06tea"},
		"an Avro record":  {options: inAvro, avro: avroRecord, key: "\x06tea"},
		"undeclared Avro": {avro: `"string"`, key: "\x06tea", failure: "begins with a schema ID"},
		"other members":   {options: "decode_key = 'json',", key: `{"id": 1}`, failure: "lacks the column item"},
		"not UTF-8":       {key: "\xff", failure: "is not UTF-8"},
		"another key":     {key: "north", failure: otherKey},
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
			if c.failure != "" {
				expectText(t, p.run(exitStopped, file), c.failure)
			} else {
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

// keyedTable returns a pipeline with a table of the topic.
func (b broker) keyedTable(table, options string) string {
	return b.connection() + "SET on_bad_record = 'skip'; CREATE TABLE " + table +
		" WITH (" + options + " connector = 'kafka', topics = 'rows', format = 'json');"
}

func TestATombstoneDoesNotDeleteAnUnrelatedRow(t *testing.T) {
	t.Parallel()
	b, p := newBroker(t), newProject(t)
	b.send(kgo.KeyStringRecord("7", `{"id":7}`), kgo.KeyStringRecord("7", `{"id":1}`))
	p.run(0, b.keyedTable("t (id int PRIMARY KEY)", ""))
	b.send(tombstone("7"))
	expectText(t, p.run(exitStopped, p.read("p.sql")), otherKey, "offset 1", "offset 2")

	// Neither a rebuild nor a new name makes the table forget.
	p.exits(0, "migrate", "--rebuild", "t")
	p.write("p.sql", b.keyedTable("u (id int PRIMARY KEY)", ""))
	p.exits(0, "migrate", "--rename", "state:t=u", "--rename", "source:t=u")
	expectText(t, p.run(exitStopped, p.read("p.sql")), otherKey)

	p.run(0, b.keyedTable("u (id int PRIMARY KEY)", "tombstone_keys = 'reject',"))
	p.selects("TABLE u ORDER BY id", "1", "7")
	b.send(tombstone(`{"id": 7}`))
	p.run(0, b.keyedTable("u (id int PRIMARY KEY)", "tombstone_keys = 'trust',"))
	p.selects("TABLE u", "1")
	p.exits(0, "replay", "--verify")
}

func TestATombstoneDoesNotMissItsRow(t *testing.T) {
	t.Parallel()
	const table = "t (item text PRIMARY KEY)"
	b, p := newBroker(t), newProject(t)
	b.send(kgo.KeyStringRecord(`"tea"`, `{"item":"tea"}`), kgo.KeyStringRecord(`"jam"`, `{"item":"jam"}`))
	p.run(0, b.keyedTable(table, ""))
	b.send(tombstone(`"tea"`))
	expectText(t, p.run(exitStopped, p.read("p.sql")), otherKey, "decode_key = 'json'", "--rebuild t")

	p.write("p.sql", b.keyedTable(table, "decode_key = 'json',"))
	p.exits(0, "migrate", "--rebuild", "t")
	p.run(0, p.read("p.sql"))
	p.selects("TABLE t", "jam")
	p.exits(0, "replay", "--verify")
}

func TestCheckingTheKeysOfATableThatHasRunNeedsADecision(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY)"
	const view = "CREATE MATERIALIZED VIEW v AS SELECT sum(id) FROM t"
	b, p := newBroker(t), newProject(t)
	b.send(kgo.KeyStringRecord("1", `{"id":1}`), kgo.KeyStringRecord("2", `{"id":2}`), kgo.KeyStringRecord("3", `{"id":3}`), tombstone("1"))
	p.run(0, b.keyedTable(table, "tombstone_keys = 'reject',")+view)
	p.selects("TABLE v", "6")

	file := b.keyedTable(table, "") + view
	expectText(t, p.run(4, file), "have not been checked")
	p.exits(0, "migrate", "--rebuild", "t")
	b.send(tombstone("2"))
	p.run(0, file)
	p.selects("TABLE v", "3")
	p.exits(0, "replay", "--verify")
}

// With 'reject', a table checks no keys, as in release d8447103.
func TestTombstonesOfAnOlderTable(t *testing.T) {
	t.Parallel()
	const table = "t (id int PRIMARY KEY)"
	const view = "CREATE MATERIALIZED VIEW v AS SELECT sum(id) FROM t"
	withoutOption := aged.Edit(func(stored []byte) any {
		var sources []plan.Part
		check(t, json.Unmarshal(stored, &sources))
		sources[0].Settings = slices.DeleteFunc(sources[0].Settings, func(s plan.Setting) bool { return s.Name == plan.DeclaredKeys })
		return sources
	})
	for remedy, want := range map[string]string{"none is needed": "4", "the option": "6", "the command": "3"} {
		b, p := newBroker(t), newProject(t)
		rejecting := b.keyedTable(table, "tombstone_keys = 'reject',") + view
		file := b.keyedTable(table, "") + view
		b.send(kgo.KeyStringRecord("1", `{"id":1}`), kgo.KeyStringRecord("2", `{"id":2}`), kgo.KeyStringRecord("3", `{"id":3}`))
		if remedy != "none is needed" {
			b.send(tombstone("1"))
		}
		p.run(0, rejecting)
		aged.Store(t, p.path("data/p"), "p", txstate.Semantics4, aged.Members{"sources": withoutOption, "script": nil})
		if remedy != "none is needed" {
			expectText(t, p.run(4, file), "tombstone_keys = 'reject'", "--rebuild t")
		}
		switch remedy {
		case "the option":
			file = rejecting
		case "the command":
			p.exits(0, "migrate", "--rebuild", "t")
		}
		b.send(tombstone("2"))
		p.run(0, file)
		p.selects("TABLE v", want)
	}
}
