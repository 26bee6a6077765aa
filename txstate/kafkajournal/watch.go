package kafkajournal

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// watchWait is how long a broker holds the fetch of a follower that waits for a write.
const watchWait = 10 * time.Second

// Watch returns a function that waits until the journal may have grown since the call of Watch, for at most watchWait.
// A follower uses it instead of polling. Only one goroutine may call the function, and the call must return before
// Close.
func (j *journal) Watch() (wait func(context.Context)) {
	_, from := j.reader.cached()
	return func(ctx context.Context) {
		if _, searched := j.reader.cached(); searched != from {
			return
		}
		if j.watching == nil { // a waiting fetch delays the others on its connection
			c, err := j.topic.fork()
			if err != nil {
				return
			}
			j.watching = &topic{connection: c, layout: j.topic.layout, number: j.topic.number}
		}
		t := j.watching
		ctx, cancel := context.WithTimeout(ctx, watchWait+pollSlack)
		defer cancel()
		p, err := t.locate(ctx)
		if err != nil || !p.exists {
			return
		}
		req, part := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		part.Partition = t.number
		part.CurrentLeaderEpoch = p.epoch
		part.FetchOffset = from
		part.PartitionMaxBytes = 1
		req.MaxWaitMillis = int32(watchWait.Milliseconds())
		req.MinBytes = 1
		req.SessionEpoch = -1
		req.Topics = []kmsg.FetchRequestTopic{
			{Topic: t.name, TopicID: p.id, Partitions: []kmsg.FetchRequestTopicPartition{part}},
		}
		_, _ = req.RequestWith(ctx, t.client.Broker(int(p.leader))) // the caller's next read reports any failure
	}
}
