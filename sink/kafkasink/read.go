package kafkasink

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/tridentd/tridentd/internal/client/kafkaconn"
)

// readBytes limits a fetch of readLog, whose callers need few records.
const readBytes = 1 << 20

// readLog passes the records of some partitions to take, until that returns false. They include aborted records and the
// markers of transactions.
func (c *Config) readLog(ctx context.Context, topic string, from map[int32]kgo.Offset, take func(*kgo.Record) bool) error {
	consumer, err := kafkaconn.NewClient(c.Pipeline, append(slices.Clone(c.Client),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: from}),
		kgo.KeepControlRecords(), kgo.FetchMaxBytes(readBytes))...)
	if err != nil {
		return err
	}
	defer consumer.Close()
	for {
		fetches := consumer.PollFetches(ctx)
		for r := range fetches.RecordsAll() {
			if !take(r) {
				return nil
			}
		}
		if err := fetches.Err(); err != nil {
			return err
		}
	}
}
