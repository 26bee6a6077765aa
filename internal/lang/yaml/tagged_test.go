package yaml

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/internal/lang/pipeline"
)

func TestJSONAfterASchemaID(t *testing.T) {
	const rome = `{"shop":{"city":"Rome"},"amount":2}`
	b, err := runFormats(t, t.TempDir(), saleYAML("json", ""),
		[]byte("\x00\x00\x00\x00\x07"+rome), []byte(rome), []byte("\x01"+strings.Repeat("g", 16)+rome),
		[]byte("\x00\x00\x00\x00\x07{"), []byte("\x02\x00\x00\x00\x07"+rome))
	if err != nil {
		t.Fatal(err)
	}
	wantCities(t, b, `{"shop.city": "Rome", "total": 6, "n": 3}`, "", "")
}

func TestASchemaFileRejectsOtherProtobufMessages(t *testing.T) {
	reg := schematest.New(t)
	id := reg.Add("sales-value", "PROTOBUF", `syntax = "proto3"; package moved;
message Refund { int64 amount = 2; } message Other {} message Sale { int64 amount = 2; }`)
	record := func(id, index int) []byte {
		return append(schema.AppendIndex(schema.AppendID(nil, id), []int{index}), protoSale("Rome", 1)...)
	}
	file := saleYAML(fmt.Sprintf("{protobuf: {schema: sale.proto, message: Sale, registry: {url: %q, max_lag: 1ms}}}",
		reg.URL), "")
	b, err := runFormats(t, writeFormats(t), file, record(id, 2), record(id, 0), record(1, 1), record(1, 0))
	if err != nil {
		t.Fatal(err)
	}
	wantCities(t, b, `{"shop.city": "Rome", "total": 2, "n": 2}`, "is a moved.Refund, not a shop.Sale", "doesn't know")
}

func TestAvroKeysAndSchemaIDsInHeaders(t *testing.T) {
	reg := schematest.New(t)
	reg.RequireToken("t0ken")
	key, guid := reg.Add("sales-key", "AVRO", `"string"`), schematest.GUID(reg.Add("sales-value", "AVRO", saleSchema))
	file := saleYAML("avro, decode_key: avro", fmt.Sprintf("connections: {registry: {url: %q, token: t0ken, headers: {X-Team: a}}}", reg.URL))
	p, err := Parse("p.yaml", []byte(strings.Replace(file, "[shop.city]", "[_key.value]", 1)), pipeline.Options{})
	if err != nil {
		t.Fatal(err)
	}
	b, err := newBench(p, nil)
	if err != nil {
		t.Fatal(err)
	}
	in := input{partition: batch.Partition{Source: "sales", Topic: "sales"}, records: []batch.Record{{
		Key: append(schema.AppendID(nil, key), "\x02k"...), Value: sale(t, "Rome", 150),
		Headers: []batch.Header{{Key: "__value_schema_id", Value: append([]byte{1}, guid[:]...)}},
	}}}
	if err := b.run(time.Unix(0, 0), 0, in); err != nil {
		t.Fatal(err)
	}
	wantCities(t, b, `{"_key.value": "k", "total": "1.5", "n": 1}`)
}
