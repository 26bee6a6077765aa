// Command offsets counts the words of a Kafka topic, and mirrors its offsets to a consumer group and to ZooKeeper. The
// script run starts both servers and shows the offsets through a crash and an outage. See README.md.
package main

import (
	"os"
	"strings"

	"github.com/tridentd/tridentd/agg"
	"github.com/tridentd/tridentd/cli"
	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/connect/zookeeper"
	"github.com/tridentd/tridentd/engine"
)

// Words reads the topic "lines" from the brokers in KAFKA_BROKERS.
func Words() *engine.Pipeline {
	p := engine.New("words", engine.KeptBy(zookeeper.New(os.Getenv("ZOOKEEPER"))))
	lines := engine.From(p, "lines", kafka.FromEnv().Topics("lines").Group("words"), codec.String())
	words := engine.GroupBy(engine.FlatMap(lines, strings.Fields), strings.ToLower, "word")
	engine.Aggregate(words, "counts", agg.Count[string]("n"))
	return p
}

func main() { cli.Main(Words()) } // run, query, offsets show, replay --verify, …
