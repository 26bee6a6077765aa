package yaml_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/avro"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/debezium"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/emitter/file"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

// decodedInGo returns the column c of an event as JSON, or the error.
func decodedInGo[V any](event string) string {
	var e codec.ChangeEvent[V]
	if err := debezium.JSON[V]().New().Decode(&batch.Record{Value: []byte(event)}, &e); err != nil {
		return err.Error()
	}
	encode, _ := codec.EncodeRow[V]()
	doc, _ := encode(nil, e.After.Row)
	return string(doc)
}

type columnOf[T any] struct{ C T }

// ownFlag parses the number that Debezium sends.
type ownFlag bool

func (f *ownFlag) UnmarshalJSON(b []byte) error { *f = string(b) == "2"; return nil }

type timeInParis struct {
	C time.Time `trident_zone:"Europe/Paris"`
}

func TestDeclaredTypesOfChangeEvents(t *testing.T) {
	named := func(primitive, name string) string {
		return fmt.Sprintf(`"type":%q,"name":"io.debezium.%s"`, primitive, name)
	}
	arrayOf := func(elem string) string { return `"type":"array","items":{` + elem + `}` }
	variable, structured := named("struct", "data.VariableScaleDecimal"), named("struct", "time.StructuredTimestamp")
	const paris, noon = "{zone: Europe/Paris}", `"year":2024,"month":2,"day":29,"hour":12`
	inParis, decimals := decodedInGo[timeInParis], decodedInGo[columnOf[[]decimal.Decimal]]
	for _, tc := range []struct {
		schema, value, declared string
		inGo                    func(string) string
		want                    string
	}{
		{`"type":"int16"`, `1`, "bool", decodedInGo[columnOf[bool]], `true`},
		{`"type":"int16"`, `0`, "bool", decodedInGo[columnOf[bool]], `false`},
		{`"type":"int16"`, `2`, "bool", decodedInGo[columnOf[bool]], `neither true nor false`},
		{`"type":"boolean"`, `true`, "int", decodedInGo[columnOf[int]], `{"c":1}`},
		{connectDecimal, `"+x4="`, "float", decodedInGo[columnOf[float64]], `{"c":-12.5}`},
		{variable, `{"scale":0,"value":"Kg=="}`, "int", decodedInGo[columnOf[int]], `{"c":42}`},
		{`"type":"string"`, `"AQI="`, "bytes", decodedInGo[columnOf[[]byte]], `{"c":"AQI="}`},
		{arrayOf(variable), `[{"scale":1,"value":"Dw=="}]`, "any", decimals, `["1.5"]`},
		{arrayOf(connectDecimal), `[1234567890123456789.01]`, "any", decimals, `["1234567890123456789.01"]`},
		{arrayOf(named("int32", "time.Date")), `[19782]`, "any", decodedInGo[columnOf[[]time.Time]], `["2024-02-29T00:00:00Z"]`},
		{named("int64", "time.MicroTimestamp"), `1709208000000001`, paris, inParis, `"2024-02-29T11:00:00.000001Z"`},
		{named("int32", "time.Date"), `19782`, paris, inParis, `"2024-02-28T23:00:00Z"`},
		{named("string", "time.IsoTimestamp"), `"2024-07-01T12:00:00Z"`, paris, inParis, `"2024-07-01T10:00:00Z"`},
		{named("string", "time.ZonedTimestamp"), `"2024-07-01T12:00:00Z"`, paris, inParis, `"2024-07-01T12:00:00Z"`},
		{structured, `{` + noon + `}`, paris, inParis, `"2024-02-29T11:00:00Z"`},
		{structured, `{` + noon + `,"offsetSeconds":7200}`, paris, inParis, `"2024-02-29T10:00:00Z"`},
		{structured, `{"year":0,"month":0,"day":0}`, paris, inParis, `not a valid date`},
		{structured, `{"specialValue":"POSITIVE_INFINITY"}`, paris, inParis, `not a time within`},
	} {
		event := withSchema(tc.schema, tc.value)
		yaml := decodedEvents(t, "decode: debezium, types: {c: "+tc.declared+"}", "c", event)
		if inGo := tc.inGo(event); !strings.Contains(yaml, tc.want) || !strings.Contains(inGo, tc.want) {
			t.Errorf("%s as %s: %s in YAML and %s in Go, want %s", tc.value, tc.declared, yaml, inGo, tc.want)
		}
	}
	if got := decodedInGo[columnOf[ownFlag]](withoutSchema(`2`)); got != `{"c":true}` {
		t.Errorf("a type with its own parser: %s", got)
	}
	got := decodedEvents(t, "decode: {debezium: {scales: {c: 2}}}", "c", withoutSchema(`["Dw==",null]`))
	if want := `{"c":["0.15",null]}`; got != want {
		t.Errorf("an array without a schema: %s, want %s", got, want)
	}
}

// avroWriter returns a registry, and a function that encodes records for it.
func avroWriter(t *testing.T) (string, *schema.Registry, func(subject, text string, v map[string]any) []byte) {
	server := schematest.New(t)
	registry, err := schema.New(schema.Config{URLs: []string{server.URL}})
	if err != nil {
		t.Fatal(err)
	}
	return server.URL, registry, func(subject, text string, v map[string]any) []byte {
		b, err := avro.MustParse(text).AppendEncode(schema.AppendID(nil, server.Add(subject, "AVRO", text)), v)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
}

func TestArraysOfDebeziumInAvro(t *testing.T) {
	const envelope = `{"type":"record","name":"Envelope","fields":[{"name":"op","type":"string"},
		{"name":"after","type":{"type":"record","name":"Value","fields":[
		  {"name":"rates","type":{"type":"array","items":["null",{"type":"record","name":"VariableScaleDecimal",
		    "fields":[{"name":"scale","type":"int"},{"name":"value","type":"bytes"}]}]}},
		  {"name":"days","type":{"type":"array","items":["null",{"type":"int","connect.name":"io.debezium.time.Date"}]}}]}}]}`
	url, _, encode := avroWriter(t)
	row := map[string]any{"rates": []any{map[string]any{"scale": 1, "value": []byte{15}}, nil}, "days": []any{1}}
	event := enginetest.Record(batch.Record{Value: encode("t-value", envelope, map[string]any{"op": "c", "after": row})})
	got := decodedEvents(t, "decode: {debezium: {format: avro, registry: {url: '"+url+"'}}}", "rates, days", event)
	if want := `{"rates":["1.5",null],"days":["1970-01-02T00:00:00Z"]}`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestFlattenedEvents(t *testing.T) {
	const rowSchema = `{"type":"record","name":"Value","fields":[{"name":"id","type":"long"},{"name":"owner","type":"string"},
		{"name":"body","type":"string"},{"name":"__deleted","type":"string"}]}`
	url, registry, encode := avroWriter(t)
	var asJSON, asAvro []string
	for _, r := range []struct {
		id            int
		body, deleted string
	}{{1, "long", "false"}, {2, "b", "false"}, {3, "c", "false"}, {1, unavailable, "false"}, {2, "", "true"}} {
		asJSON = append(asJSON, fmt.Sprintf(`{"id":%d,"owner":"o","body":%q,"__deleted":%q}`, r.id, r.body, r.deleted))
		row := map[string]any{"id": r.id, "owner": "o", "body": r.body, "__deleted": r.deleted}
		asAvro = append(asAvro, enginetest.Record(batch.Record{Value: encode("t-value", rowSchema, row)}))
	}
	positioned := func(pos int, body string) string {
		return fmt.Sprintf(`{"id":4,"owner":"o","body":%q,"__op":"u","__file":"b.1","__pos":%d,"__source_ts_ms":1}`, body, pos)
	}
	asJSON = append(asJSON, positioned(1, "old"), positioned(2, "new"), positioned(1, "old"))
	for _, tc := range []struct {
		settings string
		format   debezium.Format[document]
		records  []string
		want     string
	}{
		{"", debezium.JSON[document](), asJSON, "map[1:long 4:new]"},
		{", format: avro, registry: {url: '" + url + "'}", debezium.Avro[document](registry), asAvro, "map[1:long]"},
		{"", debezium.JSON[document](), []string{`{"id":1,"__deleted":"yes"}`}, "not true or false"},
	} {
		fronts := frontEnds(t)
		text := strings.Replace(documentsYAML, "decode: debezium", "decode: {debezium: {flattened: true"+tc.settings+"}}", 1)
		inGo := func() *engine.Pipeline {
			p := engine.New("p")
			events := engine.From(p, "events", file.Paths("unused"), tc.format.Flattened())
			engine.Capture(events, "documents", func(d document) int64 { return d.ID }, "id")
			return p
		}
		for front, f := range map[string]frontEnd{"go": {inGo, fronts["go"].read}, "yaml": {parsed(t, text), fronts["yaml"].read}} {
			in := append(oneByOne("events", tc.records...), enginetest.Input{"events": {changeEvent("", 0, 3, nil, nil, "")}})
			if got := f.bodies(t, in...); !strings.Contains(got, tc.want) {
				t.Errorf("%s%s: %s, want %s", front, tc.settings, got, tc.want)
			}
		}
	}
}

func TestMongoDBEvents(t *testing.T) {
	const keySchema = `{"type":"record","name":"Key","fields":[{"name":"id","type":"string"}]}`
	const envelope = `{"type":"record","name":"Envelope","fields":[{"name":"before","type":["null","string"]},
		{"name":"after","type":["null","string"]},{"name":"op","type":"string"},
		{"name":"updateDescription","type":["null",{"type":"record","name":"U","fields":[{"name":"updatedFields","type":"string"}]}]},
		{"name":"source","type":{"type":"record","name":"Source","fields":[{"name":"connector","type":"string"}]}}]}`
	url, registry, encode := avroWriter(t)
	var asJSON, asAvro []string
	add := func(op, id, fields, updated string) {
		id = fmt.Sprintf(`{"$oid": %q}`, id)
		inJSON := batch.Record{Key: fmt.Appendf(nil, `{"id":%q}`, id)}
		inAvro := batch.Record{Key: encode("t-key", keySchema, map[string]any{"id": id})}
		event := map[string]any{
			"op": op, "before": nil, "after": nil, "updateDescription": nil, "source": map[string]any{"connector": "mongodb"},
		}
		if fields != "" {
			event["after"] = `{"_id": ` + id + `, ` + fields + `}`
		} else if updated != "" {
			event["updateDescription"] = map[string]any{"updatedFields": updated}
		}
		if op != "" {
			inJSON.Value, _ = json.Marshal(event)
			inAvro.Value = encode("t-value", envelope, event)
		}
		asJSON, asAvro = append(asJSON, enginetest.Record(inJSON)), append(asAvro, enginetest.Record(inAvro))
	}
	const legacy = `"amount": {"$numberDecimal": "10.50"}, "units": {"$numberLong": "1"}, "placed": {"$date": 1767603600000}`
	for _, id := range []string{"a", "b", "c", "d", "e"} {
		add("c", id, legacy, "")
	}
	add("u", "a", `"amount": 2.5, "units": 2, "placed": {"$date": "2026-01-06T09:00:00.5Z"}`, "")
	add("u", "b", "", `{"units": {"$numberInt": "7"}, "placed": {"$date": {"$numberLong": "-1"}}, "other.x": 1}`)
	add("d", "c", "", "")
	add("", "d", "", "")
	const want = "map[a:2.5 2 2026-01-06T09:00:00.5Z b:10.5 7 1969-12-31T23:59:59.999Z e:10.5 1 2026-01-05T09:00:00Z]"
	add("u", "a", "", `{"units.0": 1}`)

	type stored struct {
		Amount decimal.Decimal
		Placed time.Time
		Units  int64
	}
	type order struct {
		ID     string `json:"_id" trident:"_id"`
		Amount decimal.Decimal
		Placed time.Time
		Units  int64
	}
	text := func(r stored) string {
		return fmt.Sprint(r.Amount, " ", r.Units, " ", r.Placed.Format(time.RFC3339Nano))
	}
	for name, tc := range map[string]struct {
		format  debezium.Format[order]
		records []string
	}{"json": {debezium.JSON[order](), asJSON}, "avro": {debezium.Avro[order](registry), asAvro}} {
		yaml := parsed(t, fmt.Sprintf(`
pipeline: p
connections: {registry: {url: %q}}
sources:
  events:
    kafka: {brokers: ["b:9092"], topics: [t]}
    decode: {debezium: {format: %s}}
    types: {_id: string, amount: decimal, units: int, placed: timestamp}
states:
  orders: {latest: {from: events, key: _id}}
`, url, name))
		in, got := enginetest.Input{"events": tc.records[:len(tc.records)-1]}, map[string]string{}
		for id, r := range enginetest.State[string, stored](enginetest.Run(t, yaml(), in), "orders") {
			got[id] = text(r)
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s in YAML: %v, want %s", name, got, want)
		}
		p := engine.New("p")
		engine.Capture(engine.From(p, "events", file.Paths("unused"), tc.format), "orders", func(o order) string { return o.ID }, "_id")
		clear(got)
		for id, r := range enginetest.State[string, order](enginetest.Run(t, p, in), "orders") {
			got[id] = text(stored{r.Amount, r.Placed, r.Units})
		}
		if fmt.Sprint(got) != want {
			t.Errorf("%s in Go: %v, want %s", name, got, want)
		}
		if _, err := enginetest.Try(t, yaml(), enginetest.Input{"events": tc.records}); !strings.Contains(fmt.Sprint(err), "only a part") {
			t.Errorf("%s, a partial update: %v", name, err)
		}
	}
}
