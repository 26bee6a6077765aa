package values

import (
	"encoding/hex"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// firstRecord returns the key and the value of the first record in the topic "rows", in hexadecimal.
func (b broker) firstRecord() (key, value string) {
	fetches := b.client(kgo.ConsumeTopics("rows")).PollFetches(b.t.Context())
	check(b.t, fetches.Err())
	r := fetches.Records()[0]
	return hex.EncodeToString(r.Key), hex.EncodeToString(r.Value)
}

func TestTimesAndIntervalsAreWrittenInTheSchemasUnit(t *testing.T) {
	t.Parallel()
	avro := func(typ string) string {
		return `{"type":"record","name":"R","fields":[{"name":"v","type":` + typ + `}]}`
	}
	proto := func(label string) string {
		return `syntax = "proto3"; import "google/protobuf/duration.proto";
			message R { ` + label + ` google.protobuf.Duration v = 1; }`
	}
	const millis, micros = `{"type":"int","logicalType":"time-millis"}`, `{"type":"long","logicalType":"time-micros"}`
	const array = `{"type":"array","items":["null",` + millis + `]}`
	const duration = `{"type":"fixed","name":"D","size":12,"logicalType":"duration"}`
	const durations = `{"type":"array","items":` + duration + `}`
	for _, c := range []struct{ typ, value, format, schema, bytes, refusal string }{
		{"time", `"09:30:00.25"`, "avro", avro(millis), "f4eace20", ""},
		{"time", `"17:00:00.000007"`, "avro", avro(`["null",` + micros + `]`), "028e90effcc703", ""},
		{"interval", `"1 second"`, "avro", avro(millis), "d00f", ""},
		{"time[]", `["00:00:01",null]`, "avro", avro(array), "0402d00f0000", ""},
		{"interval", `"1 day 00:00:00.5"`, "protobuf", proto(""), "0a0a0880a3051080cab5ee01", ""},
		{"time[]", `["00:00:01"]`, "protobuf", proto("repeated"), "0a020801", ""},
		{"interval", `"1 mon 2 days 00:00:00.259"`, "avro", avro(duration), "010000000200000003010000", ""},
		{"interval[]", `["1 day"]`, "avro", avro(durations), "0200000000010000000000000000", ""},
		{"interval", `"-1 day"`, "avro", avro(duration), "", "beyond the range of Avro's duration"},
		{"interval", `"1194 hours"`, "avro", avro(duration), "", "beyond the range of Avro's duration"},
		{"interval", `"00:00:00.0001"`, "avro", avro(duration), "", "a part of a millisecond"},
		{"time", `"00:00:00.0001"`, "avro", avro(millis), "", "a part of a unit that time-millis doesn't hold"},
		{"time", `"24:00:00"`, "avro", avro(micros), "", "beyond the range of time-micros"},
		{"interval", `"1 month"`, "protobuf", proto(""), "", "has months"},
		{"interval", `"200000 days"`, "protobuf", proto(""), "", "longer than 292 years"},
	} {
		t.Run(c.format+" "+c.value, func(t *testing.T) {
			t.Parallel()
			p, b := newProject(t), newBroker(t)
			p.write("s", c.schema)
			p.write("1.jsonl", `{"v":`+c.value+"}\n")
			pipeline := b.connection() + fmt.Sprintf(`CREATE TABLE t (v %s)
					WITH (connector = 'file', paths = '*.jsonl', format = 'json');
				CREATE TABLE copy WITH (connector = 'kafka', topic = 'rows', format = '%s', schema = 's', key = 'v',
					"encode_key.%[2]s.schema" = 's') AS SELECT v FROM t`, c.typ, c.format)
			if c.refusal != "" {
				contains(t, p.run(4, pipeline), c.refusal)
				return
			}
			p.run(0, pipeline)
			if key, value := b.firstRecord(); value != c.bytes || key != c.bytes {
				t.Errorf("the key is %s and the value %s, want %s", key, value, c.bytes)
			}
		})
	}
}

const (
	everyType = `id int, b boolean, i2 smallint, i8 bigint, r real, d double precision, n numeric(12,2), free numeric,
		s text, c char(3), bin bytea, u uuid, day date, at_day time, ts timestamp, tz timestamptz, iv interval, jb jsonb,
		j json, a_int int[], a_num numeric(5,1)[], a_day date[], a_time time[], a_bin bytea[], a_jb jsonb[], "x.y" int`
	rowsOfEveryType = `{"id":1,"b":true,"i2":-7,"i8":9007199254740993,"r":0.1,"d":0.1,"n":"-12.50","free":"1e-30",` +
		`"s":"é","c":"a","bin":"\\x00ff","u":"123e4567-e89b-12d3-a456-426614174000",` +
		`"day":"2026-03-29","at_day":"23:59:59.999999",` +
		`"ts":"2026-03-29 02:30:00.000001","tz":"2026-10-25T00:30:00Z",` +
		`"iv":"1 mon -2 days 00:00:03","jb":{"k":[1,"x"]},` +
		`"j":{"b": 1,  "a": 2},"a_int":[1,null],"a_num":[1.5],` +
		`"a_day":["1969-12-31"],"a_time":["01:02:03"],"a_bin":["\\x01"],` +
		`"a_jb":["text",{"a":1},[2],null],"x":{"y":5}}
{"id":2}
{"id":3,"jb":"12","j":"a","a_int":[],"free":"NaN","d":"-Infinity"}
{"id":4,"jb":[1,"2"],"j":1.50}
`
)

func TestADerivedSchemaGivesTheSameRows(t *testing.T) {
	t.Parallel()
	b := newBroker(t)
	derivesSchema(t, b, b.registry.URL, func() {})
}

// derivesSchema writes every type to the topic "rows" and reads it back. It calls protect before it adds a column.
func derivesSchema(t *testing.T, b broker, registry string, protect func()) {
	settings := b.withRegistry(registry) + "SET timezone = 'Europe/Paris'; SET migration.auto = true;\n"
	const shown = "CREATE MATERIALIZED VIEW shown AS SELECT *, j::text AS spelled FROM t;\n"
	writing := func(added string) string {
		return settings + `CREATE TABLE t (` + everyType + `, PRIMARY KEY (id))
				WITH (connector = 'file', paths = '*.jsonl', format = 'json');
			CREATE TABLE copy WITH (connector = 'kafka', topic = 'rows', format = 'avro')
				AS SELECT *` + added + ` FROM t;` + shown
	}
	reading := func(added string) string {
		return settings + `CREATE TABLE t (` + everyType + added + `, PRIMARY KEY (id))
			WITH (connector = 'kafka', topics = 'rows', format = 'avro');`
	}
	writer, reader := newProject(t), newProject(t)
	writer.write("1.jsonl", rowsOfEveryType)
	writer.run(0, writing(""))
	reader.run(0, "SET pipeline = 'first';"+reading("")+shown)
	want := writer.csv("shown")
	if strings.Count(want, "\n") != 3 {
		t.Fatalf("the writer has\n%s", want)
	}
	reader.expectCSV("shown", want)

	protect()
	writer.write("2.jsonl", `{"id":5}`+"\n")
	writer.run(0, writing(", id * 10 AS added"))
	reader = newProject(t)
	reader.run(0, reading(", added int")+
		"CREATE MATERIALIZED VIEW total AS SELECT count(*) AS n, max(added) AS added FROM t")
	reader.expectCSV("total", "5,50")
}

func TestASchemaThatCannotBeDerivedIsRefused(t *testing.T) {
	t.Parallel()
	const sink = `SET connections.kafka.brokers = 'b:9092';
		CREATE TABLE t (a int) WITH (connector = 'file', paths = '*.jsonl', format = 'json');
		CREATE TABLE copy WITH (connector = 'kafka', topic = 'rows', format = 'avro') AS SELECT a AS "a b" FROM t;`
	p := newProject(t)
	contains(t, p.run(2, sink), "needs a schema or a registry")
	contains(t, p.run(2, "SET connections.registry.url = 'http://127.0.0.1:1';"+sink),
		`"a b" is not a valid name in Avro`, "rename the column with AS")
}
