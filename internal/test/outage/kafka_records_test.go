//go:build realkafka

package outage

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/base/delay"
)

// Each round of the input writes a good and a bad record to each partition. The good one reaches the sink unchanged,
// and the bad one the dead-letter queue. These are their formats, with the partition and the round.
const (
	kafkaGood            = `{"part":%d,"seq":%d}`
	kafkaBad             = `bad %d %d`
	kafkaRecordsPerRound = 2
)

// kafkaInput writes rounds to the topic events, during faults too.
type kafkaInput struct {
	client  *kgo.Client
	rounds  atomic.Int64 // how many have begun
	failure atomic.Pointer[error]
	stop    func()
}

func (k *kafkaCell) startInput() *kafkaInput {
	k.server.TopicNamed(k.t, "events", kafkaBrokers, nil)
	client := k.lastingClient(kgo.DefaultProduceTopic("events"))
	ctx, cancel := context.WithCancel(k.t.Context())
	var writing sync.WaitGroup
	in := &kafkaInput{client: client}
	in.stop = func() {
		cancel()
		writing.Wait()
	}
	writing.Go(func() {
		for delay.Sleep(ctx, 500*time.Millisecond) == nil {
			in.writeRound()
		}
	})
	return in
}

func (in *kafkaInput) writeRound() {
	round := in.rounds.Add(1) - 1
	for partition := range int32(kafkaBrokers) {
		for _, format := range []string{kafkaGood, kafkaBad} {
			record := &kgo.Record{Partition: partition, Value: fmt.Appendf(nil, format, partition, round)}
			in.client.Produce(context.Background(), record, func(_ *kgo.Record, err error) {
				if err != nil {
					in.failure.Store(&err)
				}
			})
		}
	}
}

// finish ends the input, and returns the number of rounds.
func (in *kafkaInput) finish(t *testing.T) int64 {
	in.stop()
	await(t, "the last input", in.client.Flush)
	if err := in.failure.Load(); err != nil {
		t.Fatalf("writing the input: %v", *err)
	}
	return in.rounds.Load()
}

// kafkaOutput collects the committed records of a topic.
type kafkaOutput struct {
	topic, format string

	mu     sync.Mutex
	counts map[string]int // by value
}

func (k *kafkaCell) startOutput(topic, format string) *kafkaOutput {
	k.server.TopicNamed(k.t, topic, kafkaBrokers, nil)
	client := k.lastingClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(time.Second))
	out := &kafkaOutput{topic: topic, format: format, counts: map[string]int{}}
	go func() {
		for ctx := k.t.Context(); ctx.Err() == nil; {
			client.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
				out.mu.Lock()
				defer out.mu.Unlock()
				out.counts[string(r.Value)]++
			})
		}
	}()
	return out
}

// holds returns a check that the topic has each record of the first rounds exactly once.
func (out *kafkaOutput) holds(rounds int64) check {
	return func(context.Context) error {
		out.mu.Lock()
		defer out.mu.Unlock()
		for round := range rounds {
			for partition := range kafkaBrokers {
				if value := fmt.Sprintf(out.format, partition, round); out.counts[value] != 1 {
					return fmt.Errorf("%s has %d records %s", out.topic, out.counts[value], value)
				}
			}
		}
		return nil
	}
}

func (out *kafkaOutput) requireExact(t *testing.T, rounds int64) {
	t.Helper()
	await(t, "all of "+out.topic, out.holds(rounds))
	out.mu.Lock()
	defer out.mu.Unlock()
	if want := int(rounds) * kafkaBrokers; len(out.counts) != want {
		t.Errorf("%s has %d records, want %d", out.topic, len(out.counts), want)
	}
}
