package schema_test

import (
	"fmt"

	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/tridentd/tridentd/batch"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/schema"
	"github.com/tridentd/tridentd/engine"
	"github.com/tridentd/tridentd/sink"
)

const orderSchema = `{"type":"record","name":"Order","fields":[
 {"name":"id","type":"string","aliases":["number"]}, {"name":"items","type":"long","default":1}]}`

type Order struct {
	ID    string `avro:"id"`
	Items int64  `avro:"items"`
}

func ExampleAvro() {
	var o Order
	err := schema.Avro[Order](orderSchema).New().Decode(&batch.Record{Value: []byte("\x04a7\x06")}, &o)
	fmt.Println(o, err)
	// Output: {a7 3} <nil>
}

func ExampleProtobuf() {
	target := kafka.Encoded(kafka.New("127.0.0.1:9092"), "waits", (*durationpb.Duration).GetSeconds, schema.Protobuf[*durationpb.Duration](""))
	var r sink.Record
	err := target.Encode(&durationpb.Duration{Seconds: 3}, &r)
	fmt.Printf("%s %x %v\n", r.Key, r.Value, err)
	// Output: 3 0803 <nil>
}

func ExampleFormat_Registry() {
	registry, err := schema.New(schema.Config{URLs: []string{"http://127.0.0.1:8081"}})
	if err != nil {
		panic(err)
	}
	format := schema.Avro[Order](orderSchema).Registry(registry)
	cluster := kafka.New("127.0.0.1:9092")
	orders := engine.From(engine.New("large"), "orders", cluster.Topics("orders"), format)
	large := orders.Filter(func(o Order) bool { return o.Items > 10 })
	engine.To(large, "large", kafka.Encoded(cluster, "large-orders", func(o Order) string { return o.ID }, format.Register()))
}
