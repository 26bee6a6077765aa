package yaml_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
	"github.com/tridentd/tridentd/spec"
)

// decodedEvents returns the rows that a source with the given settings makes of records, or the error.
func decodedEvents(t *testing.T, source, fields string, records ...string) string {
	t.Helper()
	p, err := spec.Parse("p.yaml", fmt.Appendf(nil, `
pipeline: p
sources:
  s: {kafka: {brokers: ["b:9092"], topics: [t]}, %s}
sinks:
  out: {from: s, fields: [%s], file: {dir: out}}
`, source, fields), spec.Options{})
	if err != nil {
		return err.Error()
	}
	pl, err := p.Plan()
	if err != nil {
		t.Fatal(err)
	}
	res, err := enginetest.Try(t, engine.Wrap(pl), enginetest.Input{"s": records})
	if err != nil {
		return err.Error()
	}
	var rows []string
	for _, r := range res.Output("out", 1) {
		rows = append(rows, string(r.Value))
	}
	return strings.Join(rows, " ")
}

// withSchema is an update whose column c has the given Kafka Connect schema and value.
func withSchema(column, value string) string {
	return fmt.Sprintf(`{"schema":{"type":"struct","fields":[{"type":"struct","field":"after",`+
		`"fields":[{%s,"field":"c"}]}]},"payload":%s}`, column, withoutSchema(value))
}

func withoutSchema(value string) string {
	return `{"op":"u","before":null,"after":{"c":` + value + `}}`
}

const connectDecimal = `"type":"bytes","name":"org.apache.kafka.connect.data.Decimal","parameters":{"scale":"2"}`

func TestDebeziumTypesInJSON(t *testing.T) {
	named := func(primitive, name string) string {
		return fmt.Sprintf(`"type":%q,"name":"io.debezium.%s"`, primitive, name)
	}
	spelled, _ := json.Marshal([]rune(unavailable))
	var records, want []string
	for _, tc := range [][3]string{
		{connectDecimal, `"+x4="`, `"-12.5"`},
		{connectDecimal, `"/wAAAAAAAAAA"`, `"-184467440737095516.16"`},
		{connectDecimal, `1234567890123456789.01`, `"1234567890123456789.01"`},
		{named("struct", "data.VariableScaleDecimal"), `{"scale":5,"value":"BMsv"}`, `"3.14159"`},
		{named("int32", "time.Date"), `19782`, `"2024-02-29T00:00:00Z"`},
		{named("int64", "time.Timestamp"), `-500`, `"1969-12-31T23:59:59.5Z"`},
		{named("int64", "time.MicroTimestamp"), `1709210096789012`, `"2024-02-29T12:34:56.789012Z"`},
		{named("int64", "time.NanoTimestamp"), `1`, `"1970-01-01T00:00:00.000000001Z"`},
		{named("string", "time.ZonedTimestamp"), `"2024-02-29T12:00:00+02:00"`, `"2024-02-29T10:00:00Z"`},
		{named("string", "time.IsoDate"), `"2024-02-29Z"`, `"2024-02-29T00:00:00Z"`},
		{named("int64", "time.MicroTime"), `45296789012`, `45296789012`},
		{`"type":"array","items":{` + connectDecimal + `}`, `["Dw==",null]`, `["0.15",null]`},
		{`"type":"double"`, `"-Infinity"`, `"-Inf"`},
		{`"type":"string"`, `"` + unavailable + `"`, `null`},
		{`"type":"bytes"`, `"X19kZWJleml1bV91bmF2YWlsYWJsZV92YWx1ZQ=="`, `null`},
		{`"type":"array","items":{"type":"string"}`, `["` + unavailable + `"]`, `null`},
		{`"type":"array","items":{"type":"string"}`, `["b68a35a7-17ad-35b3-af2a-ae46edb4545a"]`, `null`},
		{`"type":"array","items":{` + named("int32", "time.Date") + `}`, string(spelled), `null`},
		{named("string", "data.Json"), fmt.Sprintf("%q", fmt.Sprintf("{%[1]q:%[1]q}", unavailable)), `null`},
	} {
		records, want = append(records, withSchema(tc[0], tc[1])), append(want, `{"c":`+tc[2]+`}`)
	}
	if got := decodedEvents(t, "decode: debezium", "c", records...); got != strings.Join(want, " ") {
		t.Errorf("rows:\n%s\nwant:\n%s", got, strings.Join(want, " "))
	}
}

func TestDebeziumSettingsAndMistakes(t *testing.T) {
	const plain = "decode: debezium, types: "
	infinity := withSchema(`"type":"int64","name":"io.debezium.time.MicroTimestamp"`, "9223372036854775807")
	for _, tc := range [][3]string{
		{"decode: {debezium: {scales: {c: 2}}}", withoutSchema(`"+x4="`), `{"c":"-12.5"}`},
		{"decode: {debezium: {dates: [c]}}", withoutSchema(`-1`), `{"c":"1969-12-31T00:00:00Z"}`},
		{"decode: {debezium: {placeholder: 'hex:3f'}}", withoutSchema(`"?"`), `{"c":null}`},
		{plain + "{c: decimal}", withoutSchema(`"12.50"`), `{"c":"12.5"}`},
		{plain + "{c: decimal}", withoutSchema(`0.1`), `{"c":"0.1"}`},
		{plain + "{c: decimal}", withoutSchema(`"+x4="`), "list the column in scales under decode"},
		{plain + "{c: decimal}", withoutSchema(`"12E4"`), "can be text or base64"},
		{plain + "{c: decimal}", withoutSchema(`"1234"`), "can be text or base64"},
		{"decode: {debezium: {decimals: string}}, types: {c: decimal}", withoutSchema(`"1234"`), `{"c":"1234"}`},
		{plain + "{c: timestamp_us}", withoutSchema(`1`), `{"c":"1970-01-01T00:00:00.000001Z"}`},
		{plain + "{c: timestamp}", withoutSchema(`19782`), "the unit of this time is unknown"},
		{plain + "{c: timestamp}", infinity, "declare the column as an int"},
		{plain + "{c: int}", infinity, `{"c":9223372036854775807}`},
		{plain + "{c: int}", withoutSchema(`"1"`), "field c: expected an int"},
		{plain + "{c: decimal}", withSchema(connectDecimal, `"?"`), "is not base64"},
		{plain + "{after.c: int}", "", "without after."},
		{"decode: {debezium: {format: avro}}", "", "need a registry"},
		{"decode: {debezium: {registry: shared}}", "", "need no registry"},
	} {
		if got := decodedEvents(t, tc[0], "c", tc[1]); !strings.Contains(got, tc[2]) {
			t.Errorf("%s, %s: %s, want %s", tc[0], tc[1], got, tc[2])
		}
	}
}

func TestStreamOfChangeEvents(t *testing.T) {
	got := decodedEvents(t, "decode: debezium", "_op, id",
		changeEvent("r", 1, 1, nil, document{ID: 1}, ""), changeEvent("c", 2, 2, nil, document{ID: 2}, ""),
		changeEvent("d", 3, 1, document{ID: 1}, nil, ""), changeEvent("", 3, 1, nil, nil, ""), `{"op":"t"}`)
	want := `{"_op":"snapshot","id":1} {"_op":"insert","id":2} {"_op":"delete","id":1} {"_op":"truncate","id":null}`
	if got != want {
		t.Errorf("rows %s, want %s", got, want)
	}
	for _, tc := range [][3]string{
		{"from: documents", "from: events", "takes each change event of events as a new row"},
		{"key: id", "key: id + 1", "consists of columns"},
	} {
		p, err := spec.Parse("p.yaml", []byte(strings.Replace(documentsYAML, tc[0], tc[1], 1)), spec.Options{})
		got := fmt.Sprint(err)
		if err == nil {
			pl, _ := p.Plan()
			got = fmt.Sprint(pl.Report.Warnings)
		}
		if !strings.Contains(got, tc[2]) {
			t.Errorf("%s: %s, want %q", tc[1], got, tc[2])
		}
	}
}

const paymentEnvelope = `{"type":"record","name":"Envelope","namespace":"shop.payments","fields":[
{"name":"before","type":["null",{"type":"record","name":"Value","fields":[
  {"name":"id","type":"long"},
  {"name":"amount","type":["null",{"type":"bytes","logicalType":"decimal","precision":12,"scale":2,
    "connect.name":"org.apache.kafka.connect.data.Decimal","connect.parameters":{"scale":"2"}}]},
  {"name":"rate","type":["null",{"type":"record","name":"VariableScaleDecimal","namespace":"io.debezium.data",
    "fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}]},
  {"name":"due","type":{"type":"int","connect.name":"io.debezium.time.Date"}},
  {"name":"memo","type":["null","string"]}]}]},
{"name":"after","type":["null","Value"]},
{"name":"source","type":{"type":"record","name":"Source","fields":[
  {"name":"ts_ms","type":"long"},{"name":"lsn","type":["null","long"]}]}},
{"name":"op","type":"string"}]}`

func TestDebeziumAvro(t *testing.T) {
	const keySchema = `{"type":"record","name":"Key","fields":[{"name":"id","type":"long"}]}`
	url, registry, encode := avroWriter(t)
	event := func(op string, lsn, id, cents int64, memo string) string {
		return enginetest.Record(batch.Record{Value: encode("t-value", paymentEnvelope, map[string]any{
			"op": op, "before": nil, "source": map[string]any{"ts_ms": lsn, "lsn": lsn},
			"after": map[string]any{
				"id": id, "amount": big.NewRat(cents, 100), "due": 19782, "memo": memo,
				"rate": map[string]any{"scale": 3, "value": []byte{0xff}},
			},
		})})
	}
	in := enginetest.Input{"events": {
		event("r", 1, 1, 100, "rent"), event("c", 2, 2, 5, "x"), event("c", 3, 3, 5, "y"),
		event("u", 4, 1, 175, unavailable), event("u", 5, 1, -1250, unavailable), event("u", 4, 1, 175, unavailable),
		enginetest.Record(batch.Record{Key: encode("t-key", keySchema, map[string]any{"id": 2})}),
		enginetest.Record(batch.Record{Key: []byte(`{"id":3}`)}),
	}}
	want := map[int64]string{1: "-12.5 2024-02-29 rent -0.001"}

	type stored struct {
		Amount decimal.Decimal
		Due    time.Time
		Memo   string
		Rate   decimal.Decimal
	}
	got := map[int64]string{}
	for id, r := range enginetest.State[int64, stored](enginetest.Run(t, parsed(t, fmt.Sprintf(`
pipeline: p
connections: {registry: {url: %q}}
sources:
  events:
    kafka: {brokers: ["b:9092"], topics: [t]}
    decode: {debezium: {format: avro}}
    types: {id: int, amount: decimal, rate: decimal, due: timestamp, memo: string}
states:
  payments: {latest: {from: events, key: id}}
`, url))(), in), "payments") {
		got[id] = fmt.Sprintf("%s %s %s %s", r.Amount, r.Due.Format(time.DateOnly), r.Memo, r.Rate)
	}
	if !maps.Equal(got, want) {
		t.Errorf("YAML: %v, want %v", got, want)
	}

	type payment struct {
		ID           int64
		Amount, Rate decimal.Decimal
		Due          time.Time
		Memo         codec.Null[string]
	}
	p := engine.New("p")
	events := engine.From(p, "events", file.Paths("unused"), debezium.Avro[payment](registry))
	engine.Capture(events, "payments", func(p payment) int64 { return p.ID }, "id")
	clear(got)
	for id, r := range enginetest.State[int64, payment](enginetest.Run(t, p, in), "payments") {
		got[id] = fmt.Sprintf("%s %s %s %s", r.Amount, r.Due.Format(time.DateOnly), r.Memo.V, r.Rate)
	}
	if !maps.Equal(got, want) {
		t.Errorf("Go: %v, want %v", got, want)
	}
}

func TestCompactedTopicIsAnUpdatingStream(t *testing.T) {
	record := func(id int, value string) string {
		r := batch.Record{Key: fmt.Appendf(nil, `{"id":%d}`, id)}
		if value != "" {
			r.Value = fmt.Appendf(nil, `{"owner":%q}`, value)
		}
		return enginetest.Record(r)
	}
	text := strings.NewReplacer("decode: debezium", "decode: json\n    decode_key: json", "{id: int", "{_key.id: int",
		"key: id", "key: _key.id").Replace(documentsYAML)
	res := enginetest.Run(t, parsed(t, text)(),
		enginetest.Input{"events": {record(1, "ann"), record(2, "ann"), record(3, "cy")}},
		enginetest.Input{"events": {record(1, "bob"), record(3, ""), record(4, "")}})
	if got := enginetest.State[string, int64](res, "owners"); !maps.Equal(got, map[string]int64{"ann": 1, "bob": 1}) {
		t.Errorf("owners %v", got)
	}
}
