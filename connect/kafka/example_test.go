package kafka_test

import (
	"context"
	"fmt"
	"os"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/codec"
	"github.com/tridentd/tridentd/connect/kafka"
	"github.com/tridentd/tridentd/engine"
)

type Order struct {
	Customer string `json:"customer"`
	Cents    int64  `json:"cents"`
}

// This pipeline copies the large orders from one topic to another, exactly once.
func Example() {
	// An in-process broker with two orders takes the place of your cluster.
	ctx := context.Background()
	broker := kfake.MustCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "orders", "large-orders"))
	defer broker.Close()
	client, err := kgo.NewClient(
		kgo.SeedBrokers(broker.ListenAddrs()...),
		kgo.DefaultProduceTopic("orders"),
		kgo.ConsumeTopics("large-orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), // consumers need this to see each record only once
	)
	if err != nil {
		panic(err)
	}
	defer client.Close()
	produced := client.ProduceSync(ctx,
		kgo.StringRecord(`{"customer":"ann","cents":300}`),
		kgo.StringRecord(`{"customer":"bob","cents":25000}`),
	)
	if err := produced.FirstErr(); err != nil {
		panic(err)
	}

	cluster := kafka.New(broker.ListenAddrs()...)
	p := engine.New("shop")
	orders := engine.From(p, "orders", cluster.Topics("orders"), codec.JSON[Order]())
	large := orders.Filter(func(o Order) bool { return o.Cents >= 10000 })
	engine.To(large, "large", kafka.JSON(cluster, "large-orders", func(o Order) string { return o.Customer }))

	dir, err := os.MkdirTemp("", "example")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	if err := engine.Run(ctx, p, engine.Options{DataDir: dir, UntilCaughtUp: true}); err != nil {
		panic(err)
	}

	for _, record := range client.PollFetches(ctx).Records() {
		fmt.Printf("%s: %s\n", record.Key, record.Value)
	}
	// Output:
	// bob: {"customer":"bob","cents":25000}
}
