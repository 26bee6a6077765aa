package values

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/engine"
)

const (
	secondID       = "\x00\x00\x01\x11\x72"
	optionalString = `["null","string"]`
	runToEnd       = "run FILE --until caught-up --listen off --log-level warn"
	resetCopy      = "sinks reset FILE copy --delete --yes"
)

// commandsOf returns a function like exits, for another file or for a pipeline in Go. FILE stands for the file.
func (p project) commandsOf(file string, inGo ...*engine.Pipeline) func(want int, command string) string {
	return func(want int, command string) string {
		p.t.Helper()
		args := append(strings.Fields(command), "--data", p.path("data"))
		i := slices.Index(args, "FILE")
		if file == "" {
			args = slices.Delete(args, i, i+1)
		} else {
			args[i] = p.path(file)
		}
		out := must(os.Create(p.path("output")))
		status := daemon.Execute(p.t.Context(), args, out, out, inGo...)
		check(p.t, out.Close())
		if status != want {
			p.t.Fatalf("%s exits with %d, want %d:\n%s", command, status, want, p.read("output"))
		}
		return p.read("output")
	}
}

func TestANewIDOfTheKeysSchemaStopsASinkThatUpserts(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	before := s.pipeline("item", keyInAvro+avroRegistry)
	s.run(0, before)

	s.broker.registry = schematest.New(t)
	s.broker.registry.Add("other", "AVRO", `"long"`)
	after := s.pipeline("item", keyInAvro+avroRegistry)
	s.run(exitStopped, after)
	s.run(0, before)

	s.sellTea()
	for range 2 { // a refused run must not store the new ID
		expectText(t, s.run(exitStopped, after), "another ID", "sinks reset")
	}
	s.expectKeys(firstID+"\x06tea", firstID+"\x06jam")
	s.commandsOf("p.sql")(0, resetCopy)
	s.run(0, after)
	s.expectKeys(secondID + "\x06jam")
	s.exits(0, "replay", "--verify")
}

func TestASinkThatAppendsTakesANewKeySchema(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	s.run(0, s.pipeline("", "key = 'item'"))
	s.write("2.jsonl", `{"item":"oil","units":1}`+"\n")
	s.run(0, s.pipeline("", "key = 'item', "+keyInAvro))
	s.expectKeys("tea", "jam", "\x06oil")
}

func TestSinksOfOneTopicShareOnlyKeysWithOneSchemaID(t *testing.T) {
	t.Parallel()
	for subject, id := range map[string]string{"stock-key": firstID, "sold-key": secondID} {
		s := newStock(t, `"string"`)
		s.broker.registry.Add("stock-key", "AVRO", `"string"`)
		file := s.pipeline("item", keyInAvro+avroRegistry) + `;
			CREATE TABLE all_sold WITH (connector = 'kafka', topic = 'stock', "encode_key.avro.subject" = '` + subject + "', " +
			keyInAvro + avroRegistry + ") AS SELECT * FROM t WHERE units = 0"
		s.run(0, file)
		s.sellTea()
		s.run(0, file)
		s.expectKeys(firstID+"\x06jam", id+"\x06tea")
	}
}

// followKeyEdit follows the remedies after the key's schema has become optionalString.
func (s stock) followKeyEdit(exits func(int, string) string, decisions string, sellTea func()) {
	s.t.Helper()
	expectText(s.t, exits(exitStopped, runToEnd), "plan_changed")
	exits(0, "migrate FILE "+decisions)
	expectText(s.t, exits(exitStopped, runToEnd), "the format of the keys has changed", "sinks reset")
	exits(0, resetCopy)
	exits(0, runToEnd)
	s.expectKeys("\x02\x06tea", "\x02\x06jam")
	sellTea()
	exits(0, runToEnd)
	s.expectKeys("\x02\x06jam")
}

func TestEditingTheKeysSchemaInSQL(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	s.run(0, s.pipeline("item", keyInAvro))
	s.write("key.schema", optionalString)
	s.followKeyEdit(s.commandsOf("p.sql"), "--accept --rebuild copy", s.sellTea)
}

func TestEditingTheKeysSchemaInYAML(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	s.write("p.yaml", `pipeline: p
sources:
  input: {file: {paths: ["*.jsonl"]}, decode: json, types: {item: string, units: int}}
states:
  stock: {latest: {from: input, key: item, remove: units == 0}}
sinks:
  copy:
    from: stock
    changes: upsert
    kafka: {brokers: ["`+s.broker.addr+`"], topic: stock, key: item}
    encode_key: {avro: {schema: key.schema}}
`)
	exits := s.commandsOf("p.yaml")
	exits(0, runToEnd)
	s.write("key.schema", optionalString)
	s.followKeyEdit(exits, "--rebuild copy.changes.events", s.sellTea)
}

func TestEditingTheKeysSchemaInGo(t *testing.T) {
	t.Parallel()
	type row struct {
		Item  string
		Units int
	}
	item := func(r row) string { return r.Item }
	s := newStock(t, "")
	build := func(keySchema string) *engine.Pipeline {
		cluster := kafka.New(s.broker.addr)
		p := engine.New("p")
		rows := engine.DedupLast(engine.From(p, "in", cluster.Topics("rows"), codec.JSON[row]()), "stock", item)
		key := func(r row) *string { return &r.Item }
		target := kafka.EncodedKey(kafka.JSON(cluster, "stock", item), key, schema.Avro[*string](keySchema))
		engine.UpsertTo(rows.Filter(func(r row) bool { return r.Units > 0 }), "copy", target)
		return p
	}
	s.broker.send(kgo.StringRecord(`{"item":"tea","units":1}`), kgo.StringRecord(`{"item":"jam","units":1}`))
	s.commandsOf("", build(`["string","null"]`))(0, runToEnd)
	sellTea := func() { s.broker.send(kgo.StringRecord(`{"item":"tea","units":0}`)) }
	s.followKeyEdit(s.commandsOf("", build(optionalString)), "--rebuild copy.sink", sellTea)
}
