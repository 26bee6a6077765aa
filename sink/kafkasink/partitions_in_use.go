package kafkasink

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sampledRecords limits how many records partitionsInUse reads.
const sampledRecords = 50_000

// partitionsInUse returns the number of partitions over which the keys in a topic were spread. A sink needs that if it has
// not stored the number yet. The result is less than all only if the last partitions are empty and a lower number
// explains the partition of each key in a sample.
func (c *Config) partitionsInUse(ctx context.Context, client *kgo.Client, topic string, all int32) (int32, error) {
	if all == 1 {
		return all, nil
	}
	ends, err := filledPartitions(ctx, client, topic)
	if isDenied(err) {
		return all, nil
	}
	if err != nil || len(ends) == 0 || ends[all-1] > 0 {
		return all, err
	}
	var candidates []int32 // descending
	for n := all; n > 0; n-- {
		candidates = append(candidates, n)
		if ends[n-1] > 0 {
			break
		}
	}
	from := map[int32]kgo.Offset{}
	for number := range ends {
		from[number] = kgo.NewOffset().AtStart()
	}
	// The timeout ends the sample if compaction has removed the last record of a partition.
	sampling, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	partitioner := kgo.StickyKeyPartitioner(c.Partitioner).ForTopic(topic)
	read := 0
	err = c.readLog(sampling, topic, from, func(r *kgo.Record) bool {
		// A record without a producer ID is not from a sink, and may have had any partitioner.
		if r.Key != nil && r.ProducerID >= 0 && !r.Attrs.IsControl() {
			candidates = slices.DeleteFunc(candidates, func(n int32) bool { return !explains(partitioner, r, n) })
		}
		if r.Offset+1 >= ends[r.Partition] {
			delete(ends, r.Partition)
		}
		read++
		mayHaveGrown := len(candidates) > 0 && candidates[len(candidates)-1] < all
		return mayHaveGrown && len(ends) > 0 && read < sampledRecords
	})
	if err != nil && !isDenied(err) && sampling.Err() == nil {
		return 0, err
	}
	if len(candidates) == 0 {
		return all, ctx.Err()
	}
	return candidates[0], ctx.Err()
}

// filledPartitions returns the end offset of each partition that has records.
func filledPartitions(ctx context.Context, client *kgo.Client, topic string) (map[int32]int64, error) {
	admin := kadm.NewClient(client)
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}
	ends, err := admin.ListEndOffsets(ctx, topic)
	filled := map[int32]int64{}
	for number, end := range ends[topic] {
		if starts[topic][number].Offset < end.Offset {
			filled[number] = end.Offset
		}
	}
	return filled, cmp.Or(err, ends.Error())
}

// explains reports whether a record is where a partitioner puts it among n partitions.
func explains(partitioner kgo.TopicPartitioner, r *kgo.Record, n int32) bool {
	defer func() { _ = recover() }() // the user's function need not cope with the keys of other producers
	return partitioner.Partition(r, int(n)) == int(r.Partition)
}

// isDenied reports whether the user may not read a topic.
func isDenied(err error) bool { return errors.Is(err, kerr.TopicAuthorizationFailed) }
