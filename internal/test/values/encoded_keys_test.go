package values

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/emitter"
	"github.com/tridentd/tridentd/sink"
)

const (
	keyPartitions = 5
	itemAndDay    = `{"type":"record","name":"Key","fields":[{"name":"item","type":"string"},
		{"name":"day","type":{"type":"int","logicalType":"date"}}]}`
	itemAndNumber = `syntax = "proto3"; message Key { string item = 1; int64 n = 2; }`
	keyInAvro     = `"encode_key.avro.schema" = 'key.schema'`
	keyInProtobuf = `"encode_key.protobuf.schema" = 'key.schema'`
	avroRegistry  = `, "encode_key.avro.registry" = 'shared', "encode_key.avro.register" = true`
)

// stock is a project that writes to the topic "stock".
type stock struct {
	project
	broker broker
}

func newStock(t *testing.T, keySchema string) stock {
	s := stock{newProject(t), newBroker(t)}
	must(kadm.NewClient(s.broker.client()).CreateTopic(t.Context(), keyPartitions, 1, nil, "stock"))
	s.write("key.schema", keySchema)
	s.write("1.jsonl", `{"item":"tea","day":"1970-01-02","n":0,"units":1}
		{"item":"jam","day":"1970-01-03","n":3,"units":1}`+"\n")
	return s
}

func (s stock) sellTea() {
	s.write("2.jsonl", `{"item":"tea","day":"1970-01-02","n":0,"units":0}`+"\n")
}

// pipeline returns a file that upserts by a primary key or, if that is empty, appends.
func (s stock) pipeline(key, options string) string {
	if key != "" {
		key = ", PRIMARY KEY (" + key + ")"
	}
	return s.broker.connection() + fmt.Sprintf(`SET connections.registry.url = '%s';
		CREATE TABLE t (item text, day date, n int, units int%s) WITH (connector = 'file', paths = '*.jsonl', format = 'json');
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'stock', %s) AS SELECT * FROM t WHERE units > 0`,
		s.broker.registry.URL, key, options)
}

// expectKeys checks the keys that compaction would leave, and that each record is in the partition of its key.
func (s stock) expectKeys(want ...string) {
	s.t.Helper()
	client := s.broker.client(kgo.ConsumeTopics("stock"), kgo.KeepControlRecords())
	var unread int64
	for _, end := range must(kadm.NewClient(client).ListEndOffsets(s.t.Context(), "stock"))["stock"] {
		unread += end.Offset
	}
	partitioner := kgo.StickyKeyPartitioner(nil).ForTopic("stock")
	keys := map[string]bool{}
	for unread > 0 {
		fetches := client.PollFetches(s.t.Context())
		check(s.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			unread--
			switch {
			case r.Attrs.IsControl():
			case r.Key == nil || partitioner.Partition(r, keyPartitions) != int(r.Partition):
				s.t.Errorf("the key %#v is in partition %d", r.Key, r.Partition)
			case strings.Contains(string(r.Value), "__"):
				s.t.Errorf("the value %s has a hidden field", r.Value)
			case r.Value == nil:
				delete(keys, string(r.Key))
			default:
				keys[string(r.Key)] = true
			}
		}
	}
	slices.Sort(want)
	if got := slices.Sorted(maps.Keys(keys)); !slices.Equal(got, want) {
		s.t.Errorf("the topic has the keys %q, want %q", got, want)
	}
}

// firstID is the prefix for the first schema in a schematest.Registry.
const firstID = "\x00\x00\x01\x11\x71"

func TestKeysWithASchema(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ schema, key, options, tea, jam string }{
		"an Avro string":     {`"string"`, "item", keyInAvro, "\x06tea", "\x06jam"},
		"an Avro record":     {itemAndDay, "day, item", keyInAvro + avroRegistry, firstID + "\x06tea\x02", firstID + "\x06jam\x04"},
		"a message of zeros": {`syntax = "proto3"; message Key { int64 id = 1; }`, "n", keyInProtobuf, "", "\x08\x03"},
		"a registered message": {
			itemAndNumber, "item, n", keyInProtobuf + strings.ReplaceAll(avroRegistry, "avro", "protobuf"),
			firstID + "\x00\x0a\x03tea", firstID + "\x00\x0a\x03jam\x10\x03",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newStock(t, c.schema)
			s.run(0, s.pipeline(c.key, c.options))
			s.expectKeys(c.tea, c.jam)
			s.sellTea()
			s.run(0, s.pipeline(c.key, c.options))
			s.expectKeys(c.jam)
			s.exits(0, "replay", "--verify")

			appending := newStock(t, c.schema)
			appending.run(0, appending.pipeline("", c.options+", key = '"+c.key+"'"))
			appending.expectKeys(c.tea, c.jam)
		})
	}
}

func TestEditingASinkWhoseKeysHaveASchema(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	s.run(0, s.pipeline("item", keyInAvro))

	narrower := s.pipeline("item", keyInAvro) + " AND n > 0"
	s.write("p.sql", narrower)
	s.exits(0, "migrate", "--rebuild", "copy")
	s.run(0, narrower)
	s.expectKeys("\x06jam")

	for _, options := range []string{keyInAvro + avroRegistry, "format = 'json'"} {
		expectText(t, s.run(exitStopped, s.pipeline("item", options)+" AND n > 0"), "cannot be deleted")
	}
}

func TestAResetDeletesStaleKeysWithASchemaID(t *testing.T) {
	t.Parallel()
	s := newStock(t, `"string"`)
	file := s.pipeline("item", keyInAvro+avroRegistry)
	s.run(0, file)
	stale := &kgo.Record{Topic: "stock", Key: []byte(firstID + "\x06oil"), Value: []byte("{}")}
	check(t, s.broker.client().ProduceSync(t.Context(), stale).FirstErr())
	s.succeeds("sinks", "reset", s.path("p.sql"), "copy", "--data", s.path("data"), "--delete", "--yes")
	s.run(0, file)
	s.expectKeys(firstID+"\x06tea", firstID+"\x06jam")
}

func TestMistakesInKeysWithASchema(t *testing.T) {
	t.Parallel()
	s := newStock(t, itemAndDay)
	for _, c := range []struct{ key, options, want string }{
		{"", keyInAvro, "encode_key needs a key"},
		{"item", "encode_key = 'avro'", `"encode_key.avro.schema" = 'key.avsc'`},
		{"item", keyInAvro, "field day"},
		{"item, day, n", keyInAvro, "field n"},
		{"item, day", keyInAvro + `, "encode_key.avro.register" = true`, `"encode_key.avro.registry" = 'shared'`},
	} {
		expectText(t, s.run(exitInvalid, s.pipeline(c.key, c.options)), c.want)
	}
	unregistered := s.pipeline("item, day", keyInAvro+`, "encode_key.avro.registry" = 'shared'`)
	expectText(t, s.run(exitInvalid, unregistered), "stock-key", `"encode_key.avro.register" = 'true'`)
	s.run(0, s.pipeline("item, day", keyInAvro+avroRegistry))

	s.write("key.schema", `{"type":"long","logicalType":"timestamp-millis"}`)
	expectText(t, s.run(exitInvalid, "SET timezone = 'Europe/Oslo';"+s.pipeline("day", keyInAvro)), "when the clocks change")
}

func TestKeysWithASchemaInYAML(t *testing.T) {
	t.Parallel()
	s := newStock(t, itemAndNumber)
	s.write("p.yaml", `pipeline: p
sources:
  input: {file: {paths: ["*.jsonl"]}, decode: json, types: {item: string, n: int, units: int}}
states:
  stock: {latest: {from: input, key: item, remove: units == 0}}
sinks:
  copy:
    from: stock
    changes: upsert
    kafka: {brokers: ["`+s.broker.addr+`"], topic: stock, key: "{item: upper(item), n: n + 1}"}
    encode_key: {protobuf: {schema: key.schema}}
`)
	run := []string{"run", s.path("p.yaml"), "--data", s.path("data"), "--until", "caught-up", "--listen", "off"}
	s.succeeds(run...)
	s.expectKeys("\x0a\x03TEA\x10\x01", "\x0a\x03JAM\x10\x04")
	s.sellTea()
	s.succeeds(run...)
	s.expectKeys("\x0a\x03JAM\x10\x04")
}

func TestKeysWithASchemaInGo(t *testing.T) {
	t.Parallel()
	s := newStock(t, "")
	s.broker.registry.Add("stock-key", "AVRO", `"string"`)
	format := schema.Avro[string](`"string"`).Registry(must(schema.New(schema.Config{URLs: []string{s.broker.registry.URL}})))
	target := kafka.EncodedKey(kafka.JSON[string, string](kafka.New(s.broker.addr), "stock", nil), strings.ToLower, format)
	records := make([]sink.Record, 3)
	check(t, target.Encode("Tea", &records[0]))
	check(t, target.Encode("Jam", &records[1]))
	check(t, must(target.DeleteEncoder())("Tea", &records[2]))

	opened := must(target.Open("p", "copy", emitter.Env{}))
	defer opened.Close(t.Context())
	must(opened.Claim(t.Context(), 1))
	check(t, opened.Prepare(t.Context(), &sink.Output{Txid: 1, Epoch: 1, Count: 3, Parts: []sink.Part{{Records: records}}}))
	check(t, opened.Commit(t.Context()))
	s.expectKeys(firstID + "\x06jam")
}
