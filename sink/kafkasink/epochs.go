package kafkasink

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// latestOffset is the timestamp with which ListOffsets asks for the end of a log.
const latestOffset = -1

// logHead is the present state of a partition.
type logHead struct {
	leader int32
	epoch  int32 // of its leader
	end    int64 // its high watermark
}

// logHeads asks the leaders of partitions for their state. The client's metadata would not do: with an epoch that is
// too old, intact records look lost. The result lacks the partitions that have failed, and those of brokers without
// leader epochs.
func logHeads(ctx context.Context, client *kgo.Client, partitions []topicPartition) (map[topicPartition]logHead, error) {
	heads := map[topicPartition]logHead{}
	if len(partitions) == 0 {
		return heads, nil
	}
	req := kmsg.NewPtrListOffsetsRequest()
	for name, numbers := range byTopic(partitions) {
		topic := kmsg.NewListOffsetsRequestTopic()
		topic.Topic = name
		for _, number := range numbers {
			p := kmsg.NewListOffsetsRequestTopicPartition()
			p.Partition = number
			p.Timestamp = latestOffset
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	var err error
	for _, shard := range client.RequestSharded(ctx, req) {
		if shard.Err != nil {
			err = cmp.Or(err, shard.Err)
			continue
		}
		for _, topic := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range topic.Partitions {
				err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
				if p.ErrorCode == 0 && p.LeaderEpoch >= 0 {
					head := logHead{leader: shard.Meta.NodeID, epoch: p.LeaderEpoch, end: p.Offset}
					heads[topicPartition{topic.Topic, p.Partition}] = head
				}
			}
		}
	}
	return heads, err
}

// epochEnds returns the offset at which the leader epoch of each tail ends in the present log. The result lacks the
// partitions that have failed, and those whose leaders do not know.
func epochEnds(ctx context.Context, client *kgo.Client, of tails) (map[topicPartition]int64, error) {
	ends := map[topicPartition]int64{}
	if len(of) == 0 {
		return ends, nil
	}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1 // a consumer
	for name, numbers := range byTopic(slices.Collect(maps.Keys(of))) {
		topic := kmsg.NewOffsetForLeaderEpochRequestTopic()
		topic.Topic = name
		for _, number := range numbers {
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.Partition = number
			p.LeaderEpoch = of[topicPartition{name, number}].Epoch
			topic.Partitions = append(topic.Partitions, p)
		}
		req.Topics = append(req.Topics, topic)
	}
	resp, err := req.RequestWith(ctx, client)
	if isTooOld(err) {
		return ends, nil
	}
	if resp == nil {
		return ends, err
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			// Brokers before 2.3 refuse the request to clients, which must not stop the sink.
			if failure := kerr.ErrorForCode(p.ErrorCode); kerr.IsRetriable(failure) {
				err = cmp.Or(err, failure)
			}
			if p.ErrorCode == 0 && p.EndOffset >= 0 {
				ends[topicPartition{topic.Topic, p.Partition}] = p.EndOffset
			}
		}
	}
	return ends, err
}

// stillHas reports whether the log shows that a tail was not truncated. Some services answer OffsetForLeaderEpoch with 0
// whatever their log holds.
func (c *Config) stillHas(ctx context.Context, client *kgo.Client, p topicPartition, t tail) (intact bool, _ error) {
	starts, err := kadm.NewClient(client).ListStartOffsets(ctx, p.topic)
	if start, ok := starts.Lookup(p.topic, p.number); !ok || start.Err != nil {
		return false, cmp.Or(err, start.Err)
	} else if start.Offset >= t.End { // it has expired, and no epoch ends before the start of a log
		return true, nil
	}
	err = c.readLog(ctx, p.topic, map[int32]kgo.Offset{p.number: kgo.NewOffset().At(t.End - 1)}, func(r *kgo.Record) bool {
		intact = r.LeaderEpoch <= t.Epoch
		return false
	})
	if isDenied(err) {
		return false, nil
	}
	return intact, err
}

func byTopic(partitions []topicPartition) map[string][]int32 {
	numbers := map[string][]int32{}
	for _, p := range partitions {
		numbers[p.topic] = append(numbers[p.topic], p.number)
	}
	return numbers
}
