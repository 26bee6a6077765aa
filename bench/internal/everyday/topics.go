package everyday

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/bench/internal/committed"
)

// Partitions is the number of partitions of each topic.
const Partitions = 4

// CreateTopics creates the topics of an input, whose names begin with a prefix.
func CreateTopics(ctx context.Context, broker, prefix string) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker))
	if err != nil {
		return err
	}
	defer cl.Close()
	settings := map[string]*string{"retention.ms": new("-1")}
	for _, name := range []string{"orders", "payments", "customers"} {
		if _, err := kadm.NewClient(cl).CreateTopic(ctx, Partitions, 1, settings, prefix+name); err != nil {
			return fmt.Errorf("creating topic %s: %w", prefix+name, err)
		}
	}
	return nil
}

// Send appends records to the topics with a prefix.
func Send(ctx context.Context, broker, prefix string, records iter.Seq[Record]) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(broker), kgo.ProducerBatchCompression(kgo.Lz4Compression()),
		kgo.ProducerLinger(5*time.Millisecond), kgo.MaxBufferedRecords(200_000))
	if err != nil {
		return err
	}
	defer cl.Close()
	sent := kgo.AbortingFirstErrPromise(cl)
	for r := range records {
		if ctx.Err() != nil {
			break
		}
		topic, key, value := r.Message()
		cl.Produce(ctx, &kgo.Record{Topic: prefix + topic, Key: []byte(key), Value: value}, sent.Promise())
	}
	return errors.Join(cl.Flush(ctx), sent.Err(), ctx.Err())
}

// partitionOf returns the partition to which Send writes a key.
func partitionOf(key string) int {
	return kgo.StickyKeyPartitioner(nil).ForTopic("").Partition(&kgo.Record{Key: []byte(key)}, Partitions)
}

// Paced delays the records, so that rate orders pass in a second.
func Paced(records iter.Seq[Record], rate int) iter.Seq[Record] {
	return func(yield func(Record) bool) {
		var began time.Time
		orders := 0
		for r := range records {
			if _, ok := r.(Order); ok {
				if orders == 0 {
					began = time.Now()
				}
				time.Sleep(time.Until(began.Add(time.Duration(orders) * time.Second / time.Duration(rate))))
				orders++
			}
			if !yield(r) {
				return
			}
		}
	}
}

// ReadOutput sums up the committed records of a topic.
func ReadOutput(ctx context.Context, broker, topic string) (Output, error) {
	var out Output
	err := committed.Read(ctx, broker, topic, func(_, value []byte) error { return out.Add(value) })
	return out, err
}
