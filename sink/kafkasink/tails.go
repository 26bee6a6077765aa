package kafkasink

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/tridentd/tridentd/sink"
)

// The tails in the sink's own topic are stored in its consumer group, in the transaction that writes the records. Each
// is in the metadata of its partition's offset. The tails in other topics are kept only in memory, because committing an
// offset needs the permission to read its topic.

// offsetsOf returns the offsets that store a progress and some tails.
func (s *Sink) offsetsOf(p sink.Progress, newer tails) []kmsg.TxnOffsetCommitRequestTopicPartition {
	offset := func(number int32, at int64, t tail, topic layout) kmsg.TxnOffsetCommitRequestTopicPartition {
		part := kmsg.NewTxnOffsetCommitRequestTopicPartition()
		part.Partition = number
		part.Offset = at
		part.Metadata = new(s.cfg.stamp(p, t, topic))
		return part
	}
	first := topicPartition{s.cfg.Topic, 0}
	firstTail, ok := newer[first]
	if !ok {
		firstTail = s.watch.of(first)
	}
	topic, _ := s.watch.layoutOf(s.cfg.Topic)
	topic.Keys = s.watch.writtenKeyEncoding()
	all := []kmsg.TxnOffsetCommitRequestTopicPartition{offset(0, int64(p.Txid), firstTail, topic)}
	for partition, t := range newer {
		if partition.topic == s.cfg.Topic && partition != first {
			all = append(all, offset(partition.number, t.End, t, layout{}))
		}
	}
	return all
}

// fetchTails reads the stored tails, and the layout of their topic. No transaction of the sink is pending.
func (s *Sink) fetchTails(ctx context.Context) (_ tails, topic layout, _ error) {
	var offsets kadm.OffsetResponses
	err := retryUntilSettled(ctx, func() (err error) {
		if offsets, err = kadm.NewClient(s.client).FetchOffsets(ctx, Group(s.cfg.Pipeline, s.cfg.Sink)); err != nil {
			return err
		}
		return offsets.Error()
	})
	if err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, topic, err
	}
	stored := tails{}
	for number, offset := range offsets[s.cfg.Topic] {
		var meta stamp
		if json.Unmarshal([]byte(offset.Metadata), &meta) != nil { // another client has written it
			continue
		}
		if number == 0 {
			topic = meta.Topic
		}
		if meta.Tail.End > 0 {
			stored[topicPartition{s.cfg.Topic, number}] = meta.Tail
		}
	}
	return stored, topic, nil
}
