//go:build realkafka

package kafka_test

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/internal/test/e2e"
	"github.com/tridentd/tridentd/internal/test/testenv"
)

// TestOffsetsOnKafka runs the scenarios of lag, offsets and imports against a real broker, one after the other on topics
// of the same name.
func TestOffsetsOnKafka(t *testing.T) {
	t.Parallel()
	k, _ := ownKafka(t)
	for _, scenarios := range []map[string]func(*testing.T, *e2e.Brokers){offsetScenarios, importScenarios} {
		for _, name := range slices.Sorted(maps.Keys(scenarios)) {
			t.Run(name, func(t *testing.T) {
				b := e2e.ConnectBrokers(t, k.Brokers())
				defer func() {
					b.Drop("t")
					b.Forget(ownGroup, "app")
				}()
				scenarios[name](t, b)
			})
		}
	}
}

// TestUncleanElectionStopsThePipeline cuts a log back as Kafka does: a replica that lags behind is elected, as no other is left. The pipeline stops
// with both ends, and goes on after an explicit choice.
func TestUncleanElectionStopsThePipeline(t *testing.T) {
	t.Parallel()
	k, b := ownKafka(t, testenv.Brokers(3))
	const leader, replica = 2, 3
	req := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = "t", -1, -1
	topic.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Partition: 0, Replicas: []int32{leader, replica}}}
	for name, value := range map[string]string{"unclean.leader.election.enable": "true", "min.insync.replicas": "1"} {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = name, new(value)
		topic.Configs = append(topic.Configs, c)
	}
	req.Topics = append(req.Topics, topic)
	resp, err := req.RequestWith(t.Context(), b.Client)
	if err == nil {
		err = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
	}
	if err != nil {
		t.Fatal(err)
	}
	testenv.AwaitTopic(t, b.Client, "t")
	b.Produce("t", e2e.Times(11, "a")...)
	k.Kill(t, replica)
	b.Produce("t", e2e.Times(2, "a")...)
	j := e2e.NewJob(t, b, e2e.CountingTopic(", group: off"))
	j.Run(0)
	j.Holds("counts", "a,13")
	k.Kill(t, leader)
	k.Start(t, replica)
	produced := func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return b.Client.ProduceSync(ctx, &kgo.Record{Topic: "t", Value: []byte("b")}).FirstErr() == nil
	}
	for deadline := time.Now().Add(2 * time.Minute); !produced(); {
		if time.Now().After(deadline) {
			t.Fatal("no replica was elected")
		}
	}
	ends, err := b.Admin.ListEndOffsets(t.Context(), "t")
	if err != nil {
		t.Fatal(err)
	}
	end, _ := ends.Lookup("t", 0)
	if end.Offset > 13 || end.Offset < 11 {
		t.Fatalf("the log ends at %d: it wasn't cut back", end.Offset)
	}
	j.Refused(4, "the log of topic t partition 0 was truncated", "had 13")
	j.Holds("counts", "a,13")
	j.Offsets(0, "reset", "--to", "11", "--yes")
	j.Run(0)
	j.Holds("counts", "a,13", fmt.Sprintf("b,%d", end.Offset-11))
}
