//go:build realkafka

package testenv

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
)

func produce(t *testing.T, k *KafkaServer, topic string) error {
	t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(k.Brokers()...))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), callTimeout)
	defer cancel()
	return cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: []byte("x")}).FirstErr()
}

func TestSharedKafka(t *testing.T) {
	k := Kafka(t)
	topic := k.Topic(t, "testenv", 3, map[string]string{"retention.ms": "-1"})
	if err := produce(t, k, topic); err != nil {
		t.Fatal(err)
	}
	out := k.Tool(t, "topics", "--describe", "--topic", topic)
	if !strings.Contains(out, "PartitionCount: 3") || !strings.Contains(out, "retention.ms=-1") {
		t.Errorf("topic as described:\n%s", out)
	}
}
