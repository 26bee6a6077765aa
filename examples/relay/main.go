// Command relay copies large payments from one Kafka topic to another, exactly once for read_committed consumers:
//
//	KAFKA_BROKERS=127.0.0.1:9092 go run ./examples/relay run
//	kafka-console-consumer --bootstrap-server 127.0.0.1:9092 --topic large-payments --from-beginning --isolation-level read_committed
//
// Kill it, disconnect it, restart it: no payment is lost or duplicated. relay.yaml declares the same pipeline.
package main

import (
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/daemon"
	"github.com/tridentd/tridentd/decimal"
	"github.com/tridentd/tridentd/engine"
)

// Payment is a record of both topics.
type Payment struct {
	Account string          `json:"account"`
	Amount  decimal.Decimal `json:"amount"`
	ID      string          `json:"id"`
}

var limit = decimal.FromInt(1000)

// Relay sends payments of at least 1000 from the topic "payments" to "large-payments", by account.
func Relay(c *kafka.Cluster) *engine.Pipeline {
	p := engine.New("relay")
	payments := engine.From(p, "payments", c.Topics("payments"), codec.StdJSON[Payment]())
	large := payments.Filter(func(x Payment) bool { return x.Amount.Cmp(limit) >= 0 })
	engine.To(large, "large", kafka.StdJSON(c, "large-payments", func(x Payment) string { return x.Account }))
	return p
}

func main() { daemon.Main(Relay(kafka.FromEnv())) }
