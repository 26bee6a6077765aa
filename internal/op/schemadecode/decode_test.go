package schemadecode

import (
	"strings"
	"testing"
	"time"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/connect/schema/schematest"
	"github.com/tridentd/tridentd/internal/base/vec"
	"github.com/tridentd/tridentd/internal/format/schemacodec"
)

func TestAMessageIsCheckedOnceItsIDIsKnown(t *testing.T) {
	file, err := schemacodec.ParseProtoText("o.proto", map[string]string{"o.proto": `syntax = "proto3"; message Order {}`})
	if err != nil {
		t.Fatal(err)
	}
	order, err := file.Message("Order")
	if err != nil {
		t.Fatal(err)
	}
	lagging, current := schematest.New(t), schematest.New(t)
	id := current.Add("refunds", "PROTOBUF", `syntax = "proto3"; message Refund {}`)
	d := Schemas{Protobuf: true, Proto: order}.NewDecoder(nil, new(vec.Arena)).(*decoder)
	decode := func(server *schematest.Registry) error {
		cfg := schema.Config{URLs: []string{server.URL}, MaxLag: time.Millisecond}
		if d.schemas.Registry, err = schema.New(cfg); err != nil {
			t.Fatal(err)
		}
		return d.Decode(&batch.Record{Value: schema.AppendIndex(schema.AppendID(nil, id), []int{0})}, 0)
	}
	if err := decode(lagging); err != nil {
		t.Fatal(err)
	}
	if err := decode(current); err == nil || !strings.Contains(err.Error(), "is a Refund") {
		t.Errorf("once the ID is known: %v", err)
	}
}
