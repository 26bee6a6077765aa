package schema_test

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/engine/enginetest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func registry(t *testing.T) (*schematest.Registry, *schema.Registry) {
	t.Helper()
	server := schematest.New(t)
	r, err := schema.New(schema.Config{URLs: []string{server.URL}, MaxLag: time.Millisecond})
	must(t, err)
	return server, r
}

func withID(id int, data string) *batch.Record {
	return &batch.Record{Value: append(schema.AppendID(nil, id), data...)}
}

func TestAvroInAPipeline(t *testing.T) {
	server, r := registry(t)
	old := withID(server.Add("a", "", `{"type":"record","name":"Order","fields":[{"name":"gone","type":"int"},{"name":"number","type":"string"}]}`), "\x02\x02a")
	f, c := schema.Avro[Order](orderSchema).Registry(r), kafka.New("127.0.0.1:1")
	try := func(rec *batch.Record) (*enginetest.Result, error) {
		p := engine.New("p")
		engine.To(engine.From(p, "in", c.Topics("in"), f), "out", kafka.Encoded(c, "out", func(o Order) string { return o.ID }, f))
		return enginetest.Try(t, p, enginetest.Input{"in": {enginetest.Record(*rec)}})
	}
	for status, code := range map[int]batch.Code{http.StatusServiceUnavailable: batch.CodeUnavailable, http.StatusUnauthorized: batch.CodeUnauthorized} {
		server.Fail(status)
		if _, err := try(old); batch.CodeOf(err) != code || (batch.KindOf(err) == batch.Transient) != (code == batch.CodeUnavailable) {
			t.Errorf("status %d: %v", status, err)
		}
	}
	server.Fail(0)
	res, err := try(old)
	must(t, err)
	if out := res.Output("out", 1); len(out) != 1 || string(out[0].Value) != "\x02a\x02" {
		t.Errorf("%+v", out)
	}
	for name, rec := range map[string]*batch.Record{
		"null":         {},
		"unknown":      withID(1, ""),
		"unreadable":   withID(server.Add("b", "", "{"), ""),
		"incompatible": withID(server.Add("c", "", `{"type":"record","name":"Order","fields":[]}`), ""),
		"too long":     withID(server.Add("d", "", orderSchema), "\x02a\x02x"),
	} {
		if _, err := try(rec); batch.CodeOf(err) != batch.CodeBadRecord {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestAPipelineSendsTheSubjectsOfKeysAndValues(t *testing.T) {
	subjects := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if req.URL.Path == "/contexts" {
			fmt.Fprint(w, `["."]`)
			return
		}
		subjects <- req.FormValue("subject")
		fmt.Fprint(w, `{"schema":"\"long\""}`)
	}))
	defer server.Close()
	r, err := schema.New(schema.Config{URLs: []string{server.URL}})
	must(t, err)
	long, c := schema.Avro[int64](`"long"`).Registry(r), kafka.New("127.0.0.1:1")
	p := engine.New("p")
	entries := engine.From(p, "in", c.Topics("in"), codec.KeyValue(long, codec.Nullable(long)))
	key := func(codec.Entry[int64, codec.Null[int64]]) string { return "" }
	engine.To(entries, "out", kafka.JSON(c, "out", key))
	record := batch.Record{Key: withID(1, "\x02").Value, Value: withID(1, "\x04").Value}
	_, err = enginetest.Try(t, p, enginetest.Input{"in": {enginetest.Record(record)}})
	must(t, err)
	close(subjects)
	if key, value := <-subjects, <-subjects; key != "in-key" || value != "in-value" {
		t.Errorf("the subjects are %q and %q", key, value)
	}
}

func TestAvroMapsHaveOneOrder(t *testing.T) {
	type row struct {
		B bool
		F float32
		M []map[string]map[string]*float64
	}
	f := schema.Avro[row](`{"type":"record","name":"R","fields":[{"name":"B","type":"boolean"},{"name":"F","type":"float"},
 {"name":"M","type":{"type":"array","items":{"type":"map","values":{"type":"map","values":["null","double"]}}}}]}`)
	v := row{true, 1, []map[string]map[string]*float64{{}, {}}}
	for i := range 200 {
		v.M[1][fmt.Sprint(i)] = map[string]*float64{"a": nil, "b": new(float64(i))}
	}
	enc, _, err := f.Writer("t")
	must(t, err)
	a, err := enc(nil, v)
	must(t, err)
	b, err := enc([]byte("x"), v)
	var got row
	must(t, errors.Join(err, f.New().Decode(&batch.Record{Value: a}, &got)))
	if !bytes.Equal(a, b[1:]) || !reflect.DeepEqual(got, v) {
		t.Errorf("written as %x, then as %x; read as %v", a, b[1:], got)
	}
}

func TestProtobufWithARegistry(t *testing.T) {
	const text = `syntax = "proto3"; package google.protobuf; message Other {} message Duration { int64 seconds = 1; int32 nanos = 2; }`
	server, r := registry(t)
	want := withID(server.Add("t-value", "PROTOBUF", text), "\x02\x02\x08\x03")
	f := schema.Protobuf[*durationpb.Duration](text).Registry(r)
	enc, subject, err := f.Writer("t")
	must(t, err)
	head, err := subject.Head(t.Context())
	var v *durationpb.Duration
	must(t, errors.Join(err, f.New().Decode(want, &v)))
	if b, err := enc(head, v); err != nil || v.GetSeconds() != 3 || !bytes.Equal(b, want.Value) {
		t.Errorf("%v is %x, %v", v, b, err)
	}
	for _, v := range []*durationpb.Duration{nil, {}} {
		if b, err := enc(nil, v); err != nil || (b == nil) != (v == nil) {
			t.Errorf("%v is %#v, %v", v, b, err)
		}
	}
	for _, wrong := range []string{"", "x", strings.Replace(text, "= 2", "= 3", 1)} {
		if _, _, err := schema.Protobuf[*durationpb.Duration](wrong).Registry(r).Writer("t"); err == nil {
			t.Errorf("%q is taken", wrong)
		}
	}
	if schema.Protobuf[proto.Message]("").Err() == nil {
		t.Error("an interface is taken for a message")
	}
}

func TestSchemaIDsInHeaders(t *testing.T) {
	server, r := registry(t)
	header := func(name, text string) batch.Header {
		guid := schematest.GUID(server.Add(name, "AVRO", text))
		return batch.Header{Key: name, Value: append([]byte{1}, guid[:]...)}
	}
	rec := &batch.Record{Key: []byte("\x06"), Value: []byte("\x02\x02a"), Headers: []batch.Header{
		header("__key_schema_id", `"int"`), header("__value_schema_id", `["boolean","string"]`),
	}}
	dec := codec.KeyValue(schema.Avro[int64](`"long"`).Registry(r), schema.Avro[string](`"string"`).Registry(r)).New()
	var got codec.Entry[int64, string]
	if err := dec.Decode(rec, &got); err != nil || got.Key != 3 || got.Value.V != "a" {
		t.Errorf("%+v, %v", got, err)
	}
}

func TestAnotherProtobufMessageIsABadRecord(t *testing.T) {
	server, r := registry(t)
	id := server.Add("t-value", "PROTOBUF", `syntax = "proto3"; message Refund { int64 id = 1; } message Duration { int64 seconds = 1; }`)
	dec := schema.Protobuf[*durationpb.Duration]("").Registry(r).New()
	var v *durationpb.Duration
	if err := dec.Decode(withID(id, "\x00\x08\x03"), &v); err == nil || !strings.Contains(err.Error(), "is a Refund") {
		t.Errorf("a Refund: %v, %v", v, err)
	}
	must(t, dec.Decode(withID(id, "\x02\x02\x08\x03"), &v))
}

func TestARenamedProtobufMessageIsRead(t *testing.T) {
	server, r := registry(t)
	dec := schema.Protobuf[*durationpb.Duration]("").Registry(r).New()
	for text, want := range map[string]bool{
		`message Span { int64 seconds = 1; int32 nanos = 2; }`:    true,
		`message Span { int64 seconds = 1; string note = 3; }`:    true,
		`message Span { int64 seconds = 1; } message Duration {}`: false,
		`message Span { int64 seconds = 1; int32 cents = 2; }`:    false,
		`message Span { int64 seconds = 1; int32 nanos = 3; }`:    false,
		`message Span { sint64 seconds = 1; }`:                    false,
		`message Span { repeated int64 seconds = 1; }`:            false,
		`message Span { string note = 3; }`:                       false,
	} {
		var v *durationpb.Duration
		err := dec.Decode(withID(server.Add("t-value", "PROTOBUF", `syntax = "proto3"; `+text), "\x00\x08\x03"), &v)
		if want && (err != nil || v.GetSeconds() != 3) ||
			!want && (err == nil || !strings.Contains(err.Error(), "is a Span")) {
			t.Errorf("%s: %v, %v", text, v, err)
		}
	}
}

func TestAvroFieldsThatATypeLacksAreNotConverted(t *testing.T) {
	const text = `{"type":"record","name":"R","fields":[
{"name":"updated","type":{"type":"long","logicalType":"timestamp-millis"}},{"name":"Amount","type":"long"}]}`
	server, r := registry(t)
	id := server.Add("t-value", "AVRO", strings.Replace(text, "millis", "micros", 1))
	type sale struct{ Amount int64 }
	var got sale
	dec := schema.Avro[sale](text).Registry(r).New()
	if err := dec.Decode(withID(id, "\x02\x06"), &got); err != nil || got.Amount != 3 {
		t.Errorf("%v, %v", got, err)
	}
}
